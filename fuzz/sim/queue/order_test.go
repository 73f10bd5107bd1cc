package queue

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

var orderedFlag = flag.Bool("ordered", false, "give every seed an ordered queue, not every second one")

// Events that a campaign of ordered queues must meet.
const (
	keyWaits    = "deliveries behind their key"
	letterWaits = "deliveries behind a dismissed letter"
)

// keys is how many keys the inputs have.
const keys = 5

// drawOrder decides whether the queue is ordered, and whether its keys wait for their letters.
func (w *world) drawOrder() {
	w.ordered = w.oneIn(2) || *orderedFlag
	w.passLetters = w.oneIn(3)
}

// drawKey returns one of the keys, or nil.
func (w *world) drawKey() []byte {
	if n := w.intN(keys + 1); n < keys {
		return []byte{byte('a' + n)}
	}
	return nil
}

// send gives the queue's coordinator an order for letters, and returns those that it has found.
func (c client) send(ctx context.Context, order reset.Redrive) ([]share.Waiting, error) {
	node, err := c.coordinator(ctx, 0, queueName)
	if err != nil {
		return nil, err
	}

	resp, err := c.RequestAt(ctx, node, order.Request())
	if err != nil {
		return nil, err
	}
	found, err := reset.FoundIn(resp.(*kmsg.AlterShareGroupOffsetsResponse))
	return found.Waiting, err
}

// dismiss closes the open letters that hold keys. It must not run beside world.redrive.
func (w *world) dismiss(ctx context.Context, c client) error {
	for partition := int32(0); w.ordered && !w.passLetters && partition < inputPartitions; partition++ {
		order := reset.Redrive{Group: queueName, Topic: input, Partition: partition, Dry: true}
		order.Spans = []share.Span{{Last: share.OffsetMax - 1}}
		open, err := c.send(ctx, order)
		if err != nil {
			return err
		}

		// The list also has records that only rest after a failure on a full disk.
		open = slices.DeleteFunc(open, func(w share.Waiting) bool { return w.Due != share.Lettered })

		order.Dry, order.Dismiss, order.Spans = false, true, nil
		for _, s := range open {
			for at := s.First; at <= s.Last; at++ {
				w.orders.dismissed.LoadOrStore(letter{partition, at, int(s.Count)}, time.Now())
			}
			order.Spans = append(order.Spans, s.Span)
		}

		if len(open) == 0 {
			continue
		}
		w.tracef("dismiss %+v", order)
		if _, err := c.send(ctx, order); err != nil {
			return err
		}
	}
	return nil
}

// ending notes that a worker is about to do the last thing that finishes jobs: a commit, or an accept.
func (l *ledger) ending(jobs ...job) {
	for _, j := range jobs {
		l.with(j.value, func(h *history) {
			if _, again := h.ending[j.count]; !again {
				h.ending[j.count] = time.Now()
			}
		})
	}
}

// tenure is how long an input has certainly held its key.
type tenure struct {
	front.Stored
	from, until time.Time
	lettered    bool
	postponed   bool
	output      int // its place in the output topic, or -1
}

// tenureOf finds the earliest moment at which an input can have been finished. It is zero if that was before a backup.
func (l *ledger) tenureOf(in front.Stored, out, dead []front.Stored) tenure {
	value := string(in.Value)
	h := tenure{Stored: in, output: -1}
	if due, ok := l.run.orders.notBefore.Load(value); ok {
		h.from = due.(time.Time)
	}

	var ends []time.Time
	l.with(value, func(seen *history) {
		h.postponed = len(seen.postponed) > 0

		for i, r := range out {
			if words := strings.Fields(string(r.Value)); words[0] == value {
				count, _ := strconv.Atoi(words[1])
				h.output, ends = i, append(ends, seen.ending[count])
			}
		}

		if kindOf(value) == noOutput {
			for _, at := range seen.ending {
				ends = append(ends, at)
			}
		}

		for _, r := range dead {
			if string(r.Value) == value {
				h.lettered = true
				ends = append(ends, l.letterEnds(in.At, deliveriesOf(r), seen)...)
			}
		}
	})

	for i, at := range ends {
		if i == 0 || at.Before(h.until) {
			h.until = at
		}
	}

	if l.partial && kindOf(value) == noOutput {
		h.until = time.Time{}
	}
	return h
}

func deliveriesOf(deadLetter front.Stored) (count int) {
	for _, h := range deadLetter.Headers {
		if h.Name == "__dlq.errors.delivery.count" {
			count, _ = strconv.Atoi(string(h.Value))
		}
	}
	return count
}

// letterEnds returns when a letter can have freed its key, if it ever has: with its dismissal, or, if keys pass their
// letters, after the last request for its record that is known.
func (l *ledger) letterEnds(at front.Position, count int, seen *history) []time.Time {
	if !l.passLetters {
		if when, ok := l.run.orders.dismissed.Load(letter{at.Partition, at.Offset, count}); ok {
			return []time.Time{when.(time.Time)}
		}
		return nil
	}

	for count > 0 && seen.asked[count].IsZero() {
		count--
	}
	return []time.Time{seen.asked[count]}
}

// checkOrder fails if an input was delivered while an earlier one held its key, or its output is the earlier one.
func (l *ledger) checkOrder(in, out, dead []front.Stored) {
	lines := map[string][]tenure{}
	for _, r := range in {
		if r.Key == nil {
			continue
		}

		name, later := fmt.Sprintf("%d/%s", r.At.Partition, r.Key), l.tenureOf(r, out, dead)
		for _, earlier := range lines[name] {
			l.checkTurn(earlier, later)
		}
		lines[name] = append(lines[name], later)
	}
}

func (l *ledger) checkTurn(earlier, later tenure) {
	l.with(string(later.Value), func(h *history) {
		for count, at := range h.delivered {
			if h.asked[count].Before(earlier.from) { // it may have been granted before the earlier one was due
				continue
			}

			l.run.count(keyWaits)
			if earlier.lettered && !l.passLetters {
				l.run.count(letterWaits)
			}
			if earlier.postponed {
				l.run.count(postponedWaits)
			}
			if at.Before(earlier.until) {
				l.run.failf("delivery %d of %s at %v is out of order, %v before %s at %v can have been finished", count,
					later.Value, later.At, earlier.until.Sub(at), earlier.Value, earlier.At)
			}
		}
	})

	mayBePassed := !earlier.from.IsZero() || earlier.lettered && l.passLetters
	if !mayBePassed && later.output >= 0 && later.output < earlier.output {
		l.run.failf("the output of %s at %v is out of order, before that of %s at %v", later.Value, later.At,
			earlier.Value, earlier.At)
	}
}
