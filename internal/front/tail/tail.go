// Package tail lets many reads wait at the same position for the price of one.
//
// A read that waits at the broker needs a connection, with its buffers and the broker's goroutines for it. Here only
// one of those that ask the same question waits there. When it has news, the others read for themselves, a few at a
// time. Only the waiting is shared: each page, an empty one too, comes from a request of its own reader.
package tail

import (
	"context"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

const (
	// sharedFrom is the shortest wait that is worth sharing.
	sharedFrom = time.Second

	// requestsMax is how many members of a crowd read at once.
	requestsMax = 8
)

// waiting has the crowds of all clients. One is there only while it has members, so nothing outlasts a read.
var waiting = crowds{by: map[question]*crowd{}}

type crowds struct {
	mu sync.Mutex
	by map[question]*crowd
}

// question is a read without its Wait.
type question struct {
	caller front.Caller
	from   front.Position
	o      front.ReadOptions
}

// crowd is the reads that wait for the answer to one question.
type crowd struct {
	question question
	members  int           // under crowds.mu
	polling  chan struct{} // full while a member waits at the broker, and for good after news
	news     chan struct{} // closed when that member has got records or an error, or has moved on
	requests chan struct{} // an element for each member that reads for itself
}

// Lend does what c.Lend does, but shares a long wait with other reads. The borrower must have Take, and the position
// must not be front.Latest.
func Lend(ctx context.Context, c front.Caller, from front.Position, o front.ReadOptions, to front.Borrower,
) (front.Page, error) {
	rd := &read{question: question{c, from, o}, to: to, wait: o.Wait, clk: clock.Real()}
	rd.question.o.Wait = 0

	if rd.wait < sharedFrom {
		rd.ask(ctx, rd.wait, to)
		return rd.page, rd.err
	}

	for {
		rd.inCrowd(ctx)
		if rd.over() {
			return rd.page, rd.err
		}

		// The position may have moved without a record for the borrower, so the rest of the wait is in another crowd.
		rd.question.from, rd.question.o.TopicID = rd.page.Next, rd.page.TopicID
	}
}

// read is one Lend. Its methods pass large values through its fields: most of the memory of a waiting goroutine is its
// stack, which the runtime shrinks only if little of it is in use.
type read struct {
	question question
	to       front.Borrower
	wait     time.Duration
	clk      clock.Clock // its Mono counts from the start of the read

	offered bool // the borrower has seen a record
	page    front.Page
	err     error
}

func (rd *read) left() time.Duration { return max(rd.wait-rd.clk.Mono(), 0) }

func (rd *read) over() bool {
	return rd.err != nil || rd.offered || rd.page.Stopped || rd.left() < time.Millisecond
}

// inCrowd waits with the others that ask the same question, and then gets a page.
func (rd *read) inCrowd(ctx context.Context) {
	c := waiting.join(&rd.question)
	defer waiting.leave(c)

	timeout := make(chan struct{})
	defer rd.clk.AfterFunc(rd.left(), func() { close(timeout) }).Stop()

	// One member gets to wait at the broker. The others wait here, and then read for themselves without a wait.
	select {
	case c.polling <- struct{}{}:
		rd.poll(ctx, c)
		return
	case <-c.news:
	case <-timeout:
	case <-ctx.Done():
	}

	select {
	case c.requests <- struct{}{}:
		rd.askAndTell(ctx, 0, func(bool) { <-c.requests })
	case <-ctx.Done():
		rd.page.Next, rd.err = rd.question.from, ctx.Err()
	}
}

// poll waits at the broker for the crowd. If it ends without news, another member takes over.
func (rd *read) poll(ctx context.Context, c *crowd) {
	rd.askAndTell(ctx, rd.left(), func(news bool) {
		if !news {
			<-c.polling
			return
		}

		waiting.dissolve(c)
		close(c.news)
	})
}

// askAndTell gets a page, and calls answered once. That comes before the borrower sees a record, since it may take any
// time. An error is news for others, unless the reader's own context has ended.
func (rd *read) askAndTell(ctx context.Context, wait time.Duration, answered func(news bool)) {
	to := rd.to
	to.Take = func(record *front.Lent) bool {
		if !rd.offered {
			rd.offered = true
			answered(true)
		}
		return rd.to.Take(record)
	}

	rd.ask(ctx, wait, to)

	if !rd.offered {
		failed := rd.err != nil && ctx.Err() == nil
		moved := rd.err == nil && rd.page.Next != rd.question.from
		answered(failed || moved)
	}
}

// ask gets a page from the broker.
func (rd *read) ask(ctx context.Context, wait time.Duration, to front.Borrower) {
	o := rd.question.o
	o.Wait = wait
	rd.page, rd.err = rd.question.caller.Lend(ctx, rd.question.from, o, to)
}

func (cs *crowds) join(q *question) *crowd {
	cs.mu.Lock()
	defer cs.mu.Unlock()

	c := cs.by[*q]
	if c == nil {
		c = &crowd{
			question: *q,
			polling:  make(chan struct{}, 1),
			news:     make(chan struct{}),
			requests: make(chan struct{}, requestsMax),
		}
		cs.by[*q] = c
	}
	c.members++
	return c
}

func (cs *crowds) leave(c *crowd) {
	cs.mu.Lock()
	defer cs.mu.Unlock()

	c.members--
	if c.members == 0 && cs.by[c.question] == c {
		delete(cs.by, c.question)
	}
}

// dissolve makes later reads with the crowd's question form a new one.
func (cs *crowds) dissolve(c *crowd) {
	cs.mu.Lock()
	defer cs.mu.Unlock()

	delete(cs.by, c.question)
}
