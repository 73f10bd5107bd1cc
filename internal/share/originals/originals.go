// Package originals decides which open letters may give up their originals to retention by time (Q11): those of which
// the dead-letter topic keeps a whole copy for good.
//
// A queue's settings cannot tell that. They may have changed since a letter was written, the record may have been too
// large, and the topic may have been trimmed, replaced, or left out of a mirror. So when retention asks for an
// original, the node of the queue's coordinator reads the copy, as a redrive would. Until it has, the original stays.
package originals

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

const (
	// A check reads the whole dead-letter topic, so the pause after one that leaves letters doubles up to pauseLast.
	pauseFirst = time.Second
	pauseLast  = 5 * time.Minute

	checkWait  = 10 * time.Minute
	runningMax = 8       // queues that are checked at once
	lettersMax = 1 << 14 // of one check; the others get their turn in the next
)

// Config is what a Checker needs.
type Config struct {
	Release func(queues.Expiring) // queues.Service.ReleaseOriginals
	Node    front.Caller          // with the node's own rights
	Clock   clock.Clock
	Warn    func(msg string, args ...any)
}

// Checker serves the queues of one node.
type Checker struct {
	c      Config
	asked  chan queues.Expiring
	ended  chan outcome
	rested chan struct{} // Run sends on it while it has nothing to do

	// Owned by Run, by queue.
	running map[string]bool
	paused  map[string]pause
}

type outcome struct {
	queue  string
	failed bool
}

type pause struct{ length, end time.Duration }

// New returns a Checker that does nothing before Run.
func New(c Config) *Checker {
	return &Checker{c: c, asked: make(chan queues.Expiring, 64), ended: make(chan outcome, runningMax),
		rested: make(chan struct{}), running: map[string]bool{}, paused: map[string]pause{}}
}

// Ask is queues.Hooks.Expiring. It may drop a request, since retention asks again every second.
func (c *Checker) Ask(e queues.Expiring) {
	select {
	case c.asked <- e:
	default:
	}
}

// Finish waits while ctx lasts until the checks that were asked for have ended.
func (c *Checker) Finish(ctx context.Context) {
	select {
	case <-c.rested:
	case <-ctx.Done():
	}
}

// Run checks letters until stop is closed.
func (c *Checker) Run(stop <-chan struct{}) {
	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	for {
		var rested chan struct{}
		if len(c.asked)+len(c.running) == 0 {
			rested = c.rested
		}

		select {
		case rested <- struct{}{}:
		case e := <-c.asked:
			if c.mayBegin(e.Group) {
				c.running[e.Group] = true
				checks.Go(func() { c.check(ctx, e) })
			}
		case o := <-c.ended:
			c.end(o)
		case <-stop:
			return
		}
	}
}

func (c *Checker) mayBegin(queue string) bool {
	return !c.running[queue] && len(c.running) < runningMax && c.c.Clock.Mono() >= c.paused[queue].end
}

func (c *Checker) end(o outcome) {
	now := c.c.Clock.Mono()
	length := min(max(2*c.paused[o.queue].length, pauseFirst), pauseLast)

	delete(c.running, o.queue)
	maps.DeleteFunc(c.paused, func(queue string, p pause) bool { return queue == o.queue || now > p.end+pauseLast })
	if o.failed {
		c.paused[o.queue] = pause{length, now + length}
	}
}

func (c *Checker) check(ctx context.Context, e queues.Expiring) {
	err := c.release(ctx, e)
	if err != nil && ctx.Err() == nil {
		c.c.Warn("retention keeps the originals of open letters, since no copies can replace them",
			"group", fmt.Sprintf("%.300s", e.Group), "letters", fmt.Sprintf("%.300s", e.DeadTopic), "err", err)
	}
	c.ended <- outcome{e.Group, err != nil}
}

// release lets the originals go that have copies, and returns why one has to stay. In each partition it stops at that
// one: the later originals stay with it, and a redrive can go on using them.
func (c *Checker) release(ctx context.Context, e queues.Expiring) (why error) {
	ctx, cancel := clock.WithTimeout(ctx, c.c.Clock, checkWait)
	defer cancel()

	var all []queueadmin.Letter
	byPartition := make([][]queueadmin.Letter, len(e.Partitions))
	for i, p := range e.Partitions {
		byPartition[i] = firstLetters(p, max(lettersMax/len(e.Partitions), 1))
		all = append(all, byPartition[i]...)
	}

	faults, err := queueadmin.CheckCopies(ctx, c.c.Node, e.Group, e.DeadTopic, all)
	if err != nil {
		return err
	}

	for i, letters := range byPartition {
		var copied []share.Span
		for _, l := range letters {
			if faults[l] != nil {
				why = fmt.Errorf("the letter for offset %d of %s-%d %w", l.Offset, l.Topic, l.Partition, faults[l])
				break
			}
			copied = append(copied, share.Span{First: l.Offset, Last: l.Offset, Count: int16(l.Count)})
		}
		e.Partitions[i].Letters = copied
	}

	c.c.Release(e)
	return why
}

func firstLetters(p queues.ExpiringLetters, most int) (letters []queueadmin.Letter) {
	for _, s := range p.Letters {
		for offset := s.First; offset <= s.Last && len(letters) < most; offset++ {
			l := queueadmin.Letter{Topic: p.Topic, Partition: p.Partition, Offset: offset, Count: int(s.Count)}
			l.Incarnation = p.Incarnation
			letters = append(letters, l)
		}
	}
	return letters
}
