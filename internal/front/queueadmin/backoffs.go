package queueadmin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// divideByKind sets the records that back off apart from those that were given up.
func divideByKind(all []Letter) (givenUp, backingOff []Letter) {
	for _, l := range all {
		if l.DueMs == 0 {
			givenUp = append(givenUp, l)
		} else {
			backingOff = append(backingOff, l)
		}
	}
	return givenUp, backingOff
}

// endBackoffs makes records that back off due at once. One whose time has come meanwhile needs nothing.
func endBackoffs(ctx context.Context, c front.Caller, queue string, records []Letter) (n int, _ error) {
	for _, order := range ordersOf(queue, records) {
		order.BackingOff = true
		found, err := send(ctx, c, order)
		if err != nil {
			return n, err
		}
		n += found.Records()
	}
	return n, nil
}

// dismissBackingOff finishes records that back off. One whose time has come meanwhile may be paid by now, so unlike a
// letter that is closed already it is an error.
func dismissBackingOff(ctx context.Context, c front.Caller, queue string, records []Letter) (n int, missed error) {
	for _, order := range ordersOf(queue, records) {
		order.BackingOff, order.Dismiss = true, true
		found, err := send(ctx, c, order)
		if err != nil {
			return n, err
		}
		n += found.Records()

		if left := len(order.Spans) - found.Records(); left > 0 {
			i := 0
			for i < len(found.Waiting) && found.Waiting[i].Span == order.Spans[i] {
				i++
			}

			missed = &front.Error{Kind: front.ErrRejected, Message: fmt.Sprintf("%d of the records of %s-%d do not back "+
				"off any more, the first at offset %d: unless an earlier attempt has dismissed them, their time has come, "+
				"and workers may have done them", left, order.Topic, order.Partition, order.Spans[i].First)}
		}
	}
	return n, missed
}

// checkNoneBacksOff fails if an order for letters names a record that backs off, which that order does not reach.
func checkNoneBacksOff(ctx context.Context, c front.Caller, order reset.Redrive) error {
	order.Dry, order.BackingOff, order.Dismiss = true, true, false
	found, err := send(ctx, c, order)
	if err != nil || len(found.Waiting) == 0 || found.Waiting[0].Due >= share.Parked {
		return err
	}

	return &front.Error{Kind: front.ErrRejected, Message: fmt.Sprintf("offset %d of %s-%d has no letter but backs off, "+
		"and was not dismissed; pass it on unchanged from a list that has the delayed records", found.Waiting[0].First,
		order.Topic, order.Partition)}
}

// CheckBackoffsListed fails if a queue has delayed records, and its coordinator is too old to list them.
func CheckBackoffsListed(ctx context.Context, c front.Caller, queue string) error {
	q, err := Describe(ctx, c, queue, 0)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(q.Partitions, func(p Partition) bool { return p.Delayed > 0 })
	if i < 0 {
		return nil
	}

	p := q.Partitions[i]
	states, err := statesAt(ctx, c, queue, front.Position{Topic: p.Topic, Partition: p.Partition})
	if err == nil && len(states) == 0 {
		return invalid("no letter is chosen, and the queue's coordinator must be upgraded to list records that back off")
	}
	return err
}

// statesAt returns the state of one record, or none from a coordinator of 0.5.0.
func statesAt(ctx context.Context, c front.Caller, queue string, at front.Position) ([]fronttag.RecordState, error) {
	found, err := send(ctx, c, reset.Redrive{Group: queue, Topic: at.Topic, Partition: at.Partition, Dry: true,
		Explain: true, Spans: []share.Span{{First: at.Offset, Last: at.Offset}}})
	return found.States, err
}

// Explain says what a queue is doing with the record at an offset. Without a topic, that is the queue's first.
func Explain(ctx context.Context, c front.Caller, queue string, at front.Position) (string, error) {
	q, err := Describe(ctx, c, queue, 0)
	if err != nil {
		return "", err
	}

	i := slices.IndexFunc(q.Partitions, func(p Partition) bool {
		return p.Partition == at.Partition && (at.Topic == "" || p.Topic == at.Topic)
	})
	if i < 0 {
		return "is in no partition that the queue reads", nil
	}
	at.Topic = q.Partitions[i].Topic

	bounds, err := c.BoundsOf(ctx, at.Topic, at.Partition)
	if err != nil {
		return "", err
	}
	if at.Offset < 0 || at.Offset >= bounds.End {
		return fmt.Sprintf("does not exist; the partition ends before offset %d", bounds.End), nil
	}

	states, err := statesAt(ctx, c, queue, at)
	if len(states) == 0 {
		return "is not among the chosen letters, and the queue's coordinator must be upgraded to tell more", err
	}
	return inWords(states[0]), nil
}

func inWords(s fronttag.RecordState) string {
	switch state := share.HolderState(s.State); {
	case state == share.HolderFinished:
		return "is finished: a worker has accepted it, or it was dismissed, dropped or skipped"
	case state == share.HolderLocked, state == share.HolderClaimed:
		return fmt.Sprintf("is with a worker, in delivery %d", s.Count)
	case state == share.HolderDead:
		return "waits for its dead letter to be written"
	case state == share.HolderAvailable:
		return "waits for its delivery"
	case state == share.HolderDelayed && s.Count == 0:
		return "is scheduled by its producer for " + TimeText(s.DueMs)
	case state == share.HolderDelayed && s.DueMs == 0:
		return "waits for space on a full disk"
	}
	return "does not match the other filters"
}

// TimeText is how the tools show a due time.
func TimeText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
