package queue

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// burst is so many scheduled records that their partition needs a page.
const burst = 70

// schedule gives a record a time within the next seconds.
func (w *world) schedule(r *front.Record) {
	due := time.Now().Add(w.upTo(8 * time.Second)).Truncate(ms)
	r.Headers = []front.Header{{Name: share.NotBeforeHeader, Value: strconv.AppendInt(nil, due.UnixMilli(), 10)}}
	w.orders.notBefore.Store(string(r.Value), due)
}

// orders are what producers and the operator have asked for. Unlike a ledger they also hold for a restored backup.
type orders struct {
	notBefore sync.Map // the time of a value
	redriven  sync.Map // of letter
	dismissed sync.Map // the time of a letter's first dismissal
}

// letter names a dead letter by the delivery that has led to it.
type letter struct {
	partition int32
	offset    int64
	count     int
}

func (o *orders) redrives(l letter) bool {
	_, ok := o.redriven.Load(l)
	return ok
}

// redrive sends letters back now and then. Each order is repeated until it succeeds, and again in all later rounds.
func (w *world) redrive(rounds int) {
	send := func(order reset.Redrive) (found []share.Waiting) {
		w.insist("redrive", func(ctx context.Context, c client) (err error) {
			found, err = c.send(ctx, order)
			return err
		})
		return found
	}
	var all []reset.Redrive
	for round := range rounds {
		time.Sleep(w.upTo(4 * time.Second))
		order := reset.Redrive{Group: queueName, Topic: input, Partition: int32(round % inputPartitions)}
		plan := order
		plan.Dry, plan.Spans = true, []share.Span{{Last: share.OffsetMax - 1}}
		for _, s := range slices.DeleteFunc(send(plan), func(share.Waiting) bool { return w.oneIn(4) }) {
			for order.Spans = append(order.Spans, s.Span); s.First <= s.Last; s.First++ {
				w.count(redrives)
				w.orders.redriven.Store(letter{order.Partition, s.First, int(s.Count)}, nil)
			}
		}
		w.tracef("redrive %+v", order)
		all = append(all, order)
		for _, order := range all {
			send(order)
		}
		if w.oneIn(2) {
			w.insist("dismiss", w.dismiss)
		}
	}
}

// checkTime notes when a delivery may be followed by the next, and fails if this one is early. Only the locks of
// sessions can end without a backoff.
func (l *ledger) checkTime(j job, h *history, asked time.Time) {
	if due, ok := l.run.orders.notBefore.Load(j.value); ok {
		if l.run.count(scheduled); time.Now().Before(due.(time.Time)) {
			l.run.failf("%v is delivered %v before its time", j, time.Until(due.(time.Time)))
		}
	}
	if early := time.Until(h.earliest[j.count]); early > 0 &&
		!l.run.orders.redrives(letter{j.partition, j.offset, j.count - 1}) {
		l.run.failf("%v is delivered %v before the end of its delay", j, early)
	}
	if j.receipt != "" {
		h.earliest[j.count+1] = asked.Add(max(l.backoff, j.delay))
	}
}
