package queueadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"sekali/internal/front"
	"sekali/internal/share"
	"sekali/internal/share/reset"
)

// Letter is a record that a queue has given up, and that nobody has redriven or dismissed. With DueMs it
// is a record that backs off, which takes the same orders.
type Letter struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Count     int    `json:"count"`  // of its last delivery
	Parked    bool   `json:"parked"` // it has no record in a dead-letter topic
	Reason    string `json:"reason"`
	Gone      bool   `json:"gone,omitzero"` // its original is deleted, so only its copy can be redriven
	DueMs     int64  `json:"due_ms,omitzero"`

	// Incarnation is that of the queue's state, in a letter that the queue has just listed.
	Incarnation int64 `json:"-"`

	// Only List sets these.
	Key      LetterKey `json:"key,omitzero"`
	Keyless  bool      `json:"-"`                 // the record was read, and has no key
	BadTime  bool      `json:"-"`                 // it is, or may be, parked for its due time, so a redrive could be early
	Copy     Copy      `json:"-"`                 // as far as the caller may read the dead-letter topics
	Unproven bool      `json:"unproven,omitzero"` // its reason comes from a Copy that is Unproven

	// IgnoreTime is the caller's consent to a delivery at once in spite of BadTime.
	IgnoreTime bool `json:"-"`

	// AssumeSameTopic is the caller's consent to the dismissal of a letter, or the append of a copy, that is Unproven.
	AssumeSameTopic bool `json:"-"`
}

// TooEarly reports whether a redrive leaves the record parked. Nobody knows when it is due, and an early payment cannot
// be taken back.
func (l Letter) TooEarly() bool { return l.BadTime && !l.IgnoreTime }

func compareLetters(a, b Letter) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset),
		cmp.Compare(a.Count, b.Count))
}

// Redrive makes the originals of the letters available again, and returns for how many the broker has confirmed that.
// A letter's count matches only until its record is redriven, so a repeat changes nothing, even if the record has been
// given up again since. A letter that is Gone or TooEarly stays open, and is an error after the others are redriven.
func Redrive(ctx context.Context, c front.Caller, queue string, letters []Letter) (n int, _ error) {
	r, err := redriveOriginals(ctx, c, queue, letters)
	if err == nil && len(r.gone) > 0 {
		err = stillOpen(r.gone, "their originals are gone; redrive their copies, or dismiss them")
	}
	return r.confirmed, cmp.Or(err, r.earlyError())
}

// redriven is the outcome of redriveOriginals.
type redriven struct {
	confirmed   int
	gone, early []Letter // these stay open
}

func (r *redriven) earlyError() error {
	if len(r.early) == 0 {
		return nil
	}
	return stillOpen(r.early, r.early[0].Reason)
}

// redriveOriginals is the only sender of orders that deliver, so its checks hold for every API.
func redriveOriginals(ctx context.Context, c front.Caller, queue string, letters []Letter) (r redriven, _ error) {
	orders, err := ordersFor(ctx, c, queue, letters)
	if err != nil {
		return r, err
	}

	_, backingOff := divideByKind(letters)
	r.confirmed, err = endBackoffs(ctx, c, queue, backingOff)
	if err != nil {
		return r, err
	}

	ignoresTime := identities(letters, func(l Letter) bool { return l.IgnoreTime })
	for _, order := range orders {
		order.Spans, err = r.deliverable(ctx, c, order, ignoresTime)
		if err != nil {
			return r, err
		}
		if len(order.Spans) == 0 {
			continue
		}

		found, err := send(ctx, c, order)
		if err != nil {
			return r, err
		}
		r.confirmed += found.Records()

		// Their originals have gone meanwhile, or a redrive of their copies has claimed them.
		open, err := stillOpenOf(ctx, c, order)
		if err != nil {
			return r, err
		}
		r.gone = append(r.gone, open...)
	}

	slices.SortFunc(r.gone, compareLetters)
	return r, nil
}

// deliverable leaves the letters out of an order that must not be delivered, and notes those that are open. It looks at
// the originals itself: the queue may not know yet that one is gone, and does not store why it has parked a record.
//
// A letter that is closed stays in the order. That changes nothing, but the audit log then shows who has asked.
func (r *redriven) deliverable(ctx context.Context, c front.Caller, order reset.Redrive,
	ignoresTime map[Letter]bool) (spans []share.Span, _ error) {
	originals, err := openOriginals(ctx, &lookup{c: c}, topicPartition{order.Topic, order.Partition})
	if err != nil {
		return nil, err
	}

	open, err := stillOpenOf(ctx, c, order)
	if err != nil {
		return nil, err
	}

	byOffset := map[int64]Letter{}
	for _, l := range open {
		byOffset[l.Offset] = l
	}

	for _, s := range order.Spans {
		gone, err := originals.gone(ctx, s.First)
		if err != nil {
			return nil, err
		}

		l, isOpen := byOffset[s.First]
		if !isOpen {
			if !gone {
				spans = append(spans, s)
			}
			continue
		}

		originals.checkTime(ctx, &l)
		l.IgnoreTime = ignoresTime[identity(l)]

		switch {
		case gone:
			r.gone = append(r.gone, l)
		case l.TooEarly():
			r.early = append(r.early, l)
		default:
			spans = append(spans, s)
		}
	}
	return spans, nil
}

// Dismiss closes letters without a delivery, and returns for how many the broker has confirmed that. A repeat changes
// nothing, as with Redrive. If a letter is unproven and lacks AssumeSameTopic, it closes none: the caller may have
// chosen by the reason of another record.
func Dismiss(ctx context.Context, c front.Caller, queue string, letters []Letter) (n int, _ error) {
	orders, err := ordersFor(ctx, c, queue, letters)
	if err != nil {
		return 0, err
	}
	if err := checkProven(ctx, c, queue, orders, letters); err != nil {
		return 0, err
	}

	var left []Letter
	var unreached error
	for _, order := range orders {
		order.Dismiss = true
		found, err := send(ctx, c, order)
		if err != nil {
			return n, err
		}
		n += found.Records()

		open, err := stillOpenOf(ctx, c, order)
		if err != nil {
			return n, err
		}
		left = append(left, open...)

		if unreached == nil && found.Records() < len(order.Spans) {
			unreached = checkNoneBacksOff(ctx, c, order)
		}
	}

	_, backingOff := divideByKind(letters)
	more, err := dismissBackingOff(ctx, c, queue, backingOff)
	if err == nil && len(left) > 0 {
		err = stillOpen(left, claimedElsewhere)
	}
	return n + more, cmp.Or(err, unreached)
}

// claimedElsewhere is why a letter can be neither redriven nor dismissed for a while.
const claimedElsewhere = "another redrive is appending their copies; list the letters again when it has ended"

func stillOpen(left []Letter, why string) error {
	return &front.Error{Kind: front.ErrRejected, Message: fmt.Sprintf("%d of the letters stay open, the first at "+
		"offset %d of %s-%d: %s", len(left), left[0].Offset, left[0].Topic, left[0].Partition, why)}
}

// stillOpenOf asks which of the letters of an order are open.
func stillOpenOf(ctx context.Context, c front.Caller, order reset.Redrive) (open []Letter, _ error) {
	order.Dry, order.Dismiss = true, false
	found, err := send(ctx, c, order)

	for _, w := range found.Waiting {
		for offset := w.First; offset <= w.Last; offset++ {
			l := letterOf(topicPartition{order.Topic, order.Partition}, w, offset)
			l.Incarnation = found.Incarnation
			open = append(open, l)
		}
	}
	return open, err
}

func letterOf(tp topicPartition, w share.Waiting, offset int64) Letter {
	l := Letter{Topic: tp.topic, Partition: tp.partition, Offset: offset, Count: int(w.Count),
		Parked: w.Due == share.Parked, Gone: w.Gone()}
	if w.Due < share.Parked {
		l.DueMs = w.Due
	}
	return l
}

// ordersFor checks letters, and returns the ordersOf those that were given up.
func ordersFor(ctx context.Context, c front.Caller, queue string, letters []Letter) ([]reset.Redrive, error) {
	for i, l := range letters {
		if !l.wellFormed() {
			return nil, invalid("letter %d is malformed; pass it on unchanged from the queue's list", i)
		}
	}

	if _, err := c.QueueMembers(ctx, queue); err != nil {
		return nil, err
	}

	givenUp, _ := divideByKind(letters)
	return ordersOf(queue, givenUp), nil
}

// ordersOf divides letters into requests, with a span for each letter.
func ordersOf(queue string, letters []Letter) (all []reset.Redrive) {
	sorted := slices.SortedFunc(slices.Values(letters), compareLetters)
	for rest := slices.CompactFunc(sorted, sameLetter); len(rest) > 0; {
		r := reset.Redrive{Group: queue, Topic: rest[0].Topic, Partition: rest[0].Partition}
		next := int64(0) // the spans of a request must not overlap, so another count of an offset begins a new one
		for ; len(rest) > 0 && len(r.Spans) < share.RedriveMax; rest = rest[1:] {
			l := &rest[0]
			if l.Topic != r.Topic || l.Partition != r.Partition || l.Offset < next {
				break
			}

			r.Spans = append(r.Spans, share.Span{First: l.Offset, Last: l.Offset, Count: int16(l.Count)})
			next = l.Offset + 1
		}
		all = append(all, r)
	}
	return all
}

func (l Letter) wellFormed() bool {
	goodTopic := l.Topic != "" && len(l.Topic) <= 249
	goodOffset := 0 <= l.Offset && l.Offset < share.OffsetMax
	goodCount := 1 <= l.Count && l.Count <= share.CountMax
	return goodTopic && l.Partition >= 0 && goodOffset && goodCount
}

func sameLetter(a, b Letter) bool { return compareLetters(a, b) == 0 }

// send sends an order, and explains a rejection that comes from the cluster's feature level.
func send(ctx context.Context, c front.Caller, r reset.Redrive) (reset.Found, error) {
	resp, err := c.AlterQueue(ctx, r.Request())
	if err != nil && !front.Temporary(err) {
		if topic, unread := c.Topic(ctx, r.Topic); unread == nil {
			err = explainLevel(err, &topic)
			if r.Dismiss {
				err = explainLevel6(err, &topic)
			}
		}
	}

	if err != nil {
		return reset.Found{}, err
	}
	return reset.FoundIn(resp)
}
