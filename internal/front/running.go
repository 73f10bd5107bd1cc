package front

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// running has the transactions that the program is in the middle of, without those of the node itself.
type running struct {
	mu      sync.Mutex
	all     map[*transaction]*run
	closing bool
}

// run is what other goroutines may know of a transaction. Its producer has this epoch for no other one.
type run struct {
	of    *transaction
	key   coordinatorKey
	pid   int64
	epoch int16
	began time.Duration

	topics   []string // that it has appended to
	returned bool     // its function, so it may have committed
}

// begin adds a transaction, unless the client is about to close.
func (r *running) begin(t *transaction) *Error {
	if t.w.own {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closing {
		return &Error{Kind: ErrClosed}
	}
	if r.all == nil {
		r.all = map[*transaction]*run{}
	}
	r.all[t] = &run{of: t, key: t.w.key, pid: t.w.producer.pid, epoch: t.w.producer.epoch,
		began: t.w.caller.c.clk.Mono()}
	return nil
}

func (r *running) noteAppend(t *transaction, topic string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.all[t]; one != nil && !slices.Contains(one.topics, topic) {
		one.topics = append(one.topics, topic)
	}
}

func (r *running) noteReturn(t *transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if one := r.all[t]; one != nil {
		one.returned = true
	}
}

func (r *running) end(t *transaction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, t)
}

// writingTo returns the transactions that have appended to a topic and whose function still runs. None of them has
// committed, and the caller may be inside one.
func (r *running) writingTo(topic string) (found []run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, one := range r.all {
		if !one.returned && slices.Contains(one.topics, topic) {
			found = append(found, *one)
		}
	}
	return found
}

// age returns for how long the function of a Writer's transaction has run, or 0 if none runs.
func (r *running) age(w *Writer, now time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	for t, one := range r.all {
		if t.w == w && !one.returned {
			return now - one.began
		}
	}
	return 0
}

func (r *running) isClosing() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closing
}

// close lets no further transaction begin, and returns those that run.
func (r *running) close() (left []run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closing = true
	for _, one := range r.all {
		left = append(left, *one)
	}
	return left
}

// AbortRunning comes before the client closes. It aborts the program's transactions, which would otherwise hold back
// readers until their timeouts, and lets no other begin. The coordinator keeps one that is prepared or has committed.
func (c Caller) AbortRunning() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer c.c.clk.AfterFunc(abortWait, cancel).Stop()

	var aborting sync.WaitGroup
	for _, one := range c.c.running.close() {
		aborting.Go(func() { _ = c.abort(ctx, &one) }) // after a failure its timeout ends it
	}
	aborting.Wait()
}

func (c Caller) abort(ctx context.Context, one *run) *Error {
	req := &kmsg.EndTxnRequest{Version: 5, TransactionalID: one.key.name, ProducerID: one.pid, ProducerEpoch: one.epoch}
	return c.c.retry(ctx, func() *Error {
		return coordinate(ctx, c, one.key, req, func(resp *kmsg.EndTxnResponse) *Error {
			return one.key.error(resp.ErrorCode)
		})
	})
}
