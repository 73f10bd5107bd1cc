package front

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lookupsAtOnce is for how many topics AppendAll asks at once where their leaders are.
const lookupsAtOnce = 8

// Write is the records for one topic.
type Write struct {
	Topic   string
	Records []Record
}

// AppendAll is Append for several writes. Each leader gets one request for all their topics, which thus share one
// registration and one flush. A write to a topic that was named before waits for the earlier ones.
//
// It returns the results of each write, or an error and the index of the write that has it. noWait is as in
// AppendOptions.
func (tx *Tx) AppendAll(ctx context.Context, writes []Write, noWait bool) (results [][]Result, failed int, _ error) {
	t := tx.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return nil, 0, err
	}

	tx.caller.prefetchRoutes(ctx, writes)
	calls := make([]*appending, len(writes))
	for i, w := range writes {
		a, err := tx.caller.plan(ctx, w.Topic, w.Records, AppendOptions{Split: true, NoWait: noWait})
		if err != nil {
			return nil, i, t.doom(err)
		}
		calls[i] = a
		tx.caller.c.running.noteAppend(t, w.Topic)
	}

	for rest := calls; len(rest) > 0; {
		n := distinctTopics(rest)
		if p := tx.storeAll(ctx, rest[:n]); p != nil {
			return nil, slices.Index(calls, p.call), t.doom(p.failure())
		}
		rest = rest[n:]
	}

	results = make([][]Result, len(calls))
	for i, a := range calls {
		results[i], _ = a.finish() // every part is stored
	}
	return results, 0, nil
}

// prefetchRoutes reads the routes that are not cached side by side. It leaves errors to whoever uses them.
func (c Caller) prefetchRoutes(ctx context.Context, writes []Write) {
	for some := range slices.Chunk(writes, lookupsAtOnce) {
		var wg sync.WaitGroup
		for _, w := range some {
			if len(some) > 1 && c.c.cachedRoute(w.Topic) == nil {
				wg.Go(func() { _, _ = c.freshRoute(ctx, w.Topic) })
			}
		}
		wg.Wait()
	}
}

// distinctTopics counts the calls before the first that repeats a topic.
func distinctTopics(calls []*appending) int {
	seen := map[string]bool{}
	for i, a := range calls {
		if seen[a.topic] {
			return i
		}
		seen[a.topic] = true
	}
	return len(calls)
}

// callPart is a part together with its call. In a list, those of one call are adjacent.
type callPart struct {
	*part
	call *appending
}

// storeAll delivers the parts of calls whose topics differ, under the transaction's mu. It returns a part that has
// failed, or nil.
func (tx *Tx) storeAll(ctx context.Context, calls []*appending) *callPart {
	var due []callPart
	for _, a := range calls {
		for _, p := range a.parts {
			if !p.follows {
				due = append(due, callPart{p, a})
			}
		}
	}

	for t := tx.t; len(due) > 0; {
		t.begun = true
		failed := tx.deliverAll(ctx, slices.Clone(due))

		// A partition's next batch is sent only when the one before is stored.
		var next []callPart
		for _, p := range due {
			t.filled = t.filled || p.uncertain || !p.err.is(ErrFenced)
			p.uncertain, p.batch = false, nil // an abort removes the doubt
			if p.next != nil {
				next = append(next, callPart{p.next, p.call})
			}
		}

		if failed != nil {
			return failed
		}
		due = next
	}
	return nil
}

// deliverAll sends parts until all are stored, or returns the first that fails for good. The transaction must then
// abort, which also starts its sequence numbers anew. It overwrites the slice open.
func (tx *Tx) deliverAll(ctx context.Context, open []callPart) *callPart {
	c, by := tx.caller, &tx.t.w.producer
	for _, p := range open {
		p.call.build(p.part, by)
	}

	failed := open[0]
	err := c.c.retry(ctx, func() *Error {
		c.shipToLeaders(ctx, by, open)
		open = slices.DeleteFunc(open, func(p callPart) bool { return p.err == nil })
		if len(open) == 0 {
			return nil
		}

		for _, p := range open {
			if p.err.retriable && !p.err.is(ErrPending) {
				c.c.forgetRoute(p.call.topic)
			}
		}
		final := slices.IndexFunc(open, func(p callPart) bool { return !p.err.retriable })
		failed = open[max(final, 0)]
		return failed.err
	})
	if err == nil {
		return nil
	}

	failed.err = err
	return &failed
}

// jointRequest is one Produce request for several topics.
type jointRequest struct {
	addr  string
	parts []callPart
	bytes int
}

// shipToLeaders makes one attempt at each part, at all leaders at once.
func (c Caller) shipToLeaders(ctx context.Context, by *producer, parts []callPart) {
	var all []*jointRequest
	var to *route
	var noRoute *Error
	for n, p := range parts {
		if n == 0 || p.call != parts[n-1].call {
			to, _, noRoute = c.route(ctx, p.call.topic)
		}

		addr := ""
		p.err = noRoute
		if noRoute == nil {
			addr, p.err = to.leader(p.partition)
		}
		if p.err != nil {
			continue
		}

		fits := func(r *jointRequest) bool { return r.addr == addr && r.bytes+len(p.batch) <= requestBytes }
		i := slices.IndexFunc(all, fits)
		if i < 0 {
			i = len(all)
			all = append(all, &jointRequest{addr: addr})
		}
		all[i].parts = append(all[i].parts, p)
		all[i].bytes += len(p.batch)
	}
	if len(all) == 0 {
		return
	}

	var wg sync.WaitGroup
	for _, r := range all[1:] {
		wg.Go(func() { c.shipJoint(ctx, by, r) })
	}
	c.shipJoint(ctx, by, all[0])
	wg.Wait()
}

// shipJoint sends one request, and notes the outcome in each of its parts.
func (c Caller) shipJoint(ctx context.Context, by *producer, r *jointRequest) {
	var topics []kmsg.ProduceRequestTopic
	for i, p := range r.parts {
		if i == 0 || p.call != r.parts[i-1].call {
			topics = append(topics, kmsg.ProduceRequestTopic{Topic: p.call.topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.call.requestFor(p.part))
	}

	// The response may have another order, as when the caller may write to only some of the topics.
	resp, err := c.produce(ctx, r.addr, by, topics)
	outcomes := make(map[topicPartition]*kmsg.ProduceResponseTopicPartition, len(r.parts))
	if err == nil {
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				outcomes[topicPartition{t.Topic, t.Partitions[i].Partition}] = &t.Partitions[i]
			}
		}
	}

	for _, p := range r.parts {
		if outcome := outcomes[topicPartition{p.call.topic, p.partition}]; outcome != nil {
			p.call.settle(p.part, outcome)
			continue
		}
		p.err = cmp.Or(err, malformed("a partition"))
		p.uncertain = p.uncertain || err == nil || err.sent
	}
}
