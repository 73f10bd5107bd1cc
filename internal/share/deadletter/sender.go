// Package deadletter writes a letter for each record that a queue has given up. It runs on the node of the group's
// coordinator, as a client. A letter commits in one transaction with the claim of its record, so each record gets
// exactly one, whatever fails and however many nodes try.
package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/status"
	"sekali/internal/front"
	"sekali/internal/share/queues"
)

const (
	// The pause after a failure doubles from the first to the last.
	pauseFirst = 100 * time.Millisecond
	pauseLast  = 15 * time.Second
	// runningMax is how many partitions are served at once, and groupRunningMax how many of one group, so that a
	// group whose topic does not respond leaves room for others.
	runningMax, groupRunningMax = 16, 4
)

// Policy is what a broker allows of dead-letter topics.
type Policy struct {
	Prefix string // [errors.deadletterqueue.topic.name.prefix]
	Create bool   // [errors.deadletterqueue.auto.create.topics.enable]
}

// Config is what a Sender needs.
type Config struct {
	Dead   func(done func([]queues.DeadRecords)) // lists what waits for letters
	Node   front.Caller                          // with the node's own rights
	Policy func() Policy
	Clock  clock.Clock
	Warn   func(msg string, args ...any)

	Sent   func(letters int)
	Failed func()
}

// Sender serves the groups of one node.
type Sender struct {
	c      Config
	ctx    context.Context
	cancel context.CancelFunc
	wake   chan struct{}
	begun  atomic.Bool
	ended  chan struct{}

	finishing atomic.Bool   // Finish has been called
	rested    chan struct{} // Run has since found no letter that it can send now

	attempts map[front.Queue]*attempt // owned by Run
	finished chan *attempt
	running  sync.WaitGroup
	findings atomic.Pointer[[]status.Finding]
}

// attempt is the latest one for a partition.
type attempt struct {
	running bool
	err     error
	failure error // err of the last one that has ended, unless it has only lost its claim
	pause   time.Duration
	next    time.Duration // when another may begin
}

// New returns a Sender that does nothing before Run.
func New(c Config) *Sender {
	s := &Sender{c: c, wake: make(chan struct{}, 1), ended: make(chan struct{}), finished: make(chan *attempt, runningMax)}
	s.rested = make(chan struct{}, 1)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Wake says that there may be new dead records. It does not block.
func (s *Sender) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Finish waits while ctx lasts until every letter is sent, or waits for a pause after a failure. It is called once at
// most, before Stop.
func (s *Sender) Finish(ctx context.Context) {
	s.finishing.Store(true)
	s.Wake()

	select {
	case <-s.rested:
	case <-ctx.Done():
	}
}

// Stop ends Run, and waits while ctx lasts until open transactions are aborted: they would hold back readers.
func (s *Sender) Stop(ctx context.Context) {
	s.cancel()
	if !s.begun.Load() {
		return
	}

	select {
	case <-s.ended:
	case <-ctx.Done():
	}
}

// Run sends letters until Stop. It is called once at most.
func (s *Sender) Run() {
	s.begun.Store(true)
	defer close(s.ended)
	defer s.running.Wait()

	for s.ctx.Err() == nil {
		finishing := s.finishing.Load() // before the listing, which must not be older than the call of Finish
		listed := make(chan []queues.DeadRecords, 1)
		s.c.Dead(func(all []queues.DeadRecords) { listed <- all })
		select {
		case all := <-listed:
			wait := s.begin(all)
			if finishing {
				s.reportRest()
			}
			s.await(wait)
		case <-s.ctx.Done():
		}
	}
}

// reportRest ends Finish unless an attempt is running.
func (s *Sender) reportRest() {
	for _, a := range s.attempts {
		if a.running {
			return
		}
	}

	select {
	case s.rested <- struct{}{}:
	default:
	}
}

// begin starts the attempts that are due. It returns the time until the next one is, or 0 if none has to wait for that.
func (s *Sender) begin(all []queues.DeadRecords) (wait time.Duration) {
	now := s.c.Clock.Mono()
	running, ofGroup := 0, map[string]int{}
	kept := map[front.Queue]*attempt{}
	for q, a := range s.attempts {
		if a.running {
			running++
			ofGroup[q.Group]++
		}
		// An ended attempt is kept for a while, with its pause: its records are not listed while an abort is under way.
		if a.running || now < a.next+pauseLast {
			kept[q] = a
		}
	}
	s.attempts = kept

	for _, dead := range longestWaitingFirst(all, kept) {
		a := kept[queueOf(&dead)]
		switch {
		case a.running, running == runningMax, ofGroup[dead.Group] == groupRunningMax:
		case now < a.next:
			wait = min(cmp.Or(wait, pauseLast), a.next-now)
		default:
			a.running = true
			running++
			ofGroup[dead.Group]++
			s.running.Go(func() {
				a.err = s.send(s.ctx, &dead)
				s.report(&dead, a.err)
				s.finished <- a
			})
		}
	}

	s.publishFindings(all)
	return wait
}

// longestWaitingFirst sorts the partitions by when their next attempt may begin. It gives each an entry in attempts.
func longestWaitingFirst(all []queues.DeadRecords, attempts map[front.Queue]*attempt) []queues.DeadRecords {
	for i := range all {
		if q := queueOf(&all[i]); attempts[q] == nil {
			attempts[q] = &attempt{}
		}
	}

	slices.SortStableFunc(all, func(a, b queues.DeadRecords) int {
		return cmp.Compare(attempts[queueOf(&a)].next, attempts[queueOf(&b)].next)
	})
	return all
}

func queueOf(d *queues.DeadRecords) front.Queue {
	return front.Queue{Group: d.Group, TP: d.TP, Incarnation: d.Incarnation}
}

// await returns when there is a reason to list the dead records again.
func (s *Sender) await(wait time.Duration) {
	if wait > 0 {
		defer s.c.Clock.AfterFunc(wait, s.Wake).Stop()
	}

	select {
	case a := <-s.finished:
		a.pause = min(max(2*a.pause, pauseFirst), pauseLast)
		if a.err == nil {
			a.pause = 0
		}

		a.failure = a.err
		if errors.Is(a.err, front.ErrLockLost) {
			a.failure = nil
		}

		a.running = false
		a.next = s.c.Clock.Mono() + a.pause
	case <-s.wake:
	case <-s.ctx.Done():
	}
}

// report counts and logs a failed attempt. A lost claim is no failure: another node has sent those letters, or the
// queue was reset.
func (s *Sender) report(d *queues.DeadRecords, err error) {
	if err == nil || errors.Is(err, front.ErrLockLost) || s.ctx.Err() != nil {
		return
	}

	s.c.Failed()
	s.c.Warn("dead letters cannot be written; their records wait in the queue", "group", fmt.Sprintf("%.300s", d.Group),
		"topic", d.Topic, "partition", d.Partition, "to", fmt.Sprintf("%.300s", d.DeadTopic), "err", err)
}
