package front

import (
	"context"
	"fmt"
	"math/bits"

	"sekali/batch"
)

// splitBytes is where a split begins another batch, also if the topic allows more: every segment has room for it.
const splitBytes = 1 << 20

// plan checks the records and divides them into batches.
func (c Caller) plan(ctx context.Context, topic string, records []Record, o AppendOptions) (*appending, *Error) {
	if err := checkRecords(topic, records, &o); err != nil {
		return nil, err
	}

	a := &appending{Caller: c, topic: topic, records: records, o: o}
	divide := func() *Error { return c.withRoute(ctx, topic, a.divide) }
	err := c.c.retry(ctx, divide)
	if err.is(ErrTooLarge) && o.SkipLarge { // only now is the limit known to be the topic's present one
		a.skipping = true
		err = c.c.retry(ctx, divide)
	}
	return a, err.about(records)
}

// divide places each record in a partition and a batch, by one route, and fills a.parts. It only measures the batches:
// build encodes them. It starts afresh each time, so it can be repeated with a newer route.
func (a *appending) divide(to *route) *Error {
	a.to = to
	a.parts = nil
	a.idHeader = to.Dedup.Header
	a.now = a.c.clk.Wall()

	own, most := a.o.ownPartition(to), int(to.BatchBytesMax)
	open := map[int32]*part{} // the last of each partition
	var p *part
	for i := range a.records {
		r := &a.records[i]
		n := a.o.place(r, to, own)
		if p == nil || p.partition != n {
			p = open[n]
		}
		if p == nil {
			if _, err := to.leader(n); err.is(ErrNotFound) {
				return err
			}
		}

		if r.ID != "" && to.Dedup.WindowMs == 0 {
			return errorf(ErrDedupOff, "record %d has an id; set sekali.dedup.window.ms of topic %q", i, a.topic)
		}
		if err := a.checkNotBefore(r); err != nil {
			return &Error{Kind: ErrInvalid, Message: fmt.Sprint("record ", i), Cause: err}
		}

		// With Split, a record that overfills its partition's batch begins the next. A nil p stands for a new batch.
		size := a.sizeWith(p, r)
		if p != nil && a.o.Split && size > min(most, splitBytes) {
			p, size = nil, a.sizeWith(nil, r)
		}
		switch {
		case size > most && a.skipping:
			a.parts = append(a.parts, &part{partition: n, indexes: []int{i}, done: true, err: a.tooLarge(nil, most)})
			continue
		case size > most:
			return a.tooLarge(p, most)
		case p == nil:
			p = &part{partition: n, indexes: make([]int, 0, min(len(a.records)/len(to.leaders)+1, 4096))}
			if before := open[n]; before != nil {
				before.next, p.follows = p, true
			}
			open[n] = p
			a.parts = append(a.parts, p)
		}

		p.indexes = append(p.indexes, i)
		p.bytes = size
		p.ids = p.ids || r.ID != ""
	}
	return nil
}

// tooLarge is the error of a record that does not fit into p, or with nil into any batch.
func (a *appending) tooLarge(p *part, most int) *Error {
	if p == nil {
		return errorf(ErrTooLarge, "a record for topic %q is past its max.message.bytes of %d; make it smaller, or "+
			"raise that setting", a.topic, most)
	}
	return errorf(ErrTooLarge, "the records for partition %d of topic %q are past its max.message.bytes of %d; "+
		"append fewer at once, use a transaction, or raise that setting", p.partition, a.topic, most)
}

// ownPartition is where the records of the call go that name none.
func (o *AppendOptions) ownPartition(to *route) int32 {
	own := to.nextInTurn()
	if o.Together != "" {
		own = partitionOf(&Record{ID: o.Together}, int32(len(to.leaders)), own)
	}
	return own
}

func (o *AppendOptions) place(r *Record, to *route, own int32) int32 {
	switch {
	case o.Expect != nil:
		return o.Expect.Partition
	case o.Together != "" && r.Partition == nil && r.Key == nil:
		return own
	}
	return partitionOf(r, int32(len(to.leaders)), own)
}

// timestamp returns the milliseconds that a record is stored with.
func timestamp(r *Record, now int64) int64 {
	if r.Time.IsZero() {
		return now
	}
	return r.Time.UnixMilli()
}

// sizeWith is the exact size of p's batch with one more record; nil stands for an empty batch.
func (a *appending) sizeWith(p *part, r *Record) int {
	size := batch.HeaderLen
	offsetDelta, timeDelta := 0, int64(0)
	if p != nil {
		size, offsetDelta = p.bytes, len(p.indexes)
		timeDelta = timestamp(r, a.now) - timestamp(&a.records[p.indexes[0]], a.now)
	}

	// The record's length comes before its body, which begins with one byte of attributes.
	body := 1 + varintLen(timeDelta) + varintLen(int64(offsetDelta)) + fieldLen(len(r.Key)) + fieldLen(len(r.Value))
	headers := int64(len(r.Headers))
	if r.ID != "" {
		body += fieldLen(len(a.idHeader)) + fieldLen(len(r.ID))
		headers++
	}
	for _, h := range r.Headers {
		body += fieldLen(len(h.Name)) + fieldLen(len(h.Value))
	}
	return size + fieldLen(body+varintLen(headers))
}

// varintLen is the size of n as a zigzag varint, which has seven bits in each byte.
func varintLen(n int64) int { return (bits.Len64(uint64(n<<1^n>>63)|1) + 6) / 7 }

// fieldLen is the size of n bytes with their length before them.
func fieldLen(n int) int { return varintLen(int64(n)) + n }

// run delivers the parts in rounds. A partition's next batch is sent only when the one before is stored, so that a
// failure leaves no gap in its records.
func (a *appending) run(deliver func([]*part)) {
	var round []*part
	for _, p := range a.parts {
		if !p.follows && !p.done {
			round = append(round, p)
		}
	}

	if a.o.FirstAlone && len(round) > 1 {
		first := round[0]
		deliver(round[:1])
		if first.err != nil {
			for _, p := range round {
				p.failWith(first)
			}
			return
		}
		round = append(successors(round[:1]), round[1:]...)
	}

	for ; len(round) > 0; round = successors(round) {
		deliver(round)
	}
}

// successors returns the parts that may be sent after these were delivered.
func successors(delivered []*part) (next []*part) {
	for _, p := range delivered {
		p.batch = nil
		if p.err != nil {
			p.failWith(p)
		} else if p.next != nil {
			next = append(next, p.next)
		}
	}
	return next
}

// failWith gives p, and the later parts of its partition, the outcome of a part that failed.
func (p *part) failWith(failed *part) {
	for ; p != nil; p = p.next {
		p.err, p.uncertain = failed.err, failed.uncertain
	}
}
