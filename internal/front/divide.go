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

func (a *appending) divide(to *route) *Error {
	a.to, a.parts, a.idHeader, a.now = to, nil, to.Dedup.Header, a.c.clk.Wall()
	own, most := a.ownPartition(to), int(to.BatchBytesMax)
	open := map[int32]*part{} // the last of each partition
	var p *part
	for i := range a.records {
		r := &a.records[i]
		n := a.place(r, to, own)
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
			p = a.newPart(n, len(to.leaders))
			if before := open[n]; before != nil {
				before.next, p.follows = p, true
			}
			open[n], a.parts = p, append(a.parts, p)
		}
		p.indexes, p.bytes, p.ids = append(p.indexes, i), size, p.ids || r.ID != ""
	}
	if most := a.o.PartitionsMax; most > 0 && len(open) > most {
		return errorf(ErrInvalid, "the records go to %d partitions, and sekali.http.partitions.max is %d", len(open), most)
	}
	return nil
}

// newPart returns an empty part, of a topic with so many partitions.
func (a *appending) newPart(partition int32, partitions int) *part {
	if len(a.records) > 1 {
		return &part{partition: partition, indexes: make([]int, 0, min(len(a.records)/partitions+1, 4096))}
	}
	a.only.part = part{partition: partition, indexes: a.only.indexes[:0]}
	a.parts = a.only.parts[:0]
	return &a.only.part
}

// makeResults gives the call its results, unless it has them.
func (a *appending) makeResults() {
	switch {
	case a.results != nil:
	case len(a.records) == 1:
		a.results = a.only.results[:]
	default:
		a.results = make([]Result, len(a.records))
	}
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
func (a *appending) ownPartition(to *route) int32 {
	own := to.nextInTurn()
	if a.o.Together != "" {
		own = partitionOf(&Record{ID: a.o.Together}, int32(len(to.leaders)), own)
	}
	return own
}

func (a *appending) place(r *Record, to *route, own int32) int32 {
	switch {
	case a.o.Expect != nil:
		return a.o.Expect.Partition
	case a.o.Together != "" && r.Partition == nil && r.Key == nil:
		return own
	}
	return partitionOf(r, int32(len(to.leaders)), own)
}

func (a *appending) timestamp(r *Record) int64 {
	if r.Time.IsZero() {
		return a.now
	}
	return r.Time.UnixMilli()
}

// sizeWith is the exact size of p's batch with one more record; nil stands for an empty batch.
func (a *appending) sizeWith(p *part, r *Record) int {
	size, offsetDelta, timeDelta := batch.HeaderLen, 0, int64(0)
	if p != nil {
		size, offsetDelta, timeDelta = p.bytes, len(p.indexes), a.timestamp(r)-a.timestamp(&a.records[p.indexes[0]])
	}
	body := 1 + varintLen(timeDelta) + varintLen(int64(offsetDelta)) + fieldLen(len(r.Key)) + fieldLen(len(r.Value))
	headers := int64(len(r.Headers))
	if r.ID != "" {
		body, headers = body+fieldLen(len(a.idHeader))+fieldLen(len(r.ID)), headers+1
	}
	for _, h := range r.Headers {
		body += fieldLen(len(h.Name)) + fieldLen(len(h.Value))
	}
	return size + fieldLen(body+varintLen(headers))
}

func varintLen(n int64) int { return (bits.Len64(uint64(n<<1^n>>63)|1) + 6) / 7 }

// fieldLen is the size of n bytes with their length before them.
func fieldLen(n int) int { return varintLen(int64(n)) + n }

// run delivers the parts in rounds. A partition's next batch is sent only when the one before is stored, so that a
// failure leaves no gap in its records.
func (a *appending) run(deliver func([]*part)) {
	a.makeResults()
	var round []*part
	for _, p := range a.parts {
		if !p.follows && !p.done {
			round = append(round, p)
		}
	}
	if a.o.FirstAlone && len(round) > 1 {
		first := round[0]
		if deliver(round[:1]); first.err != nil {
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
		if p.batch = nil; p.err != nil {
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
