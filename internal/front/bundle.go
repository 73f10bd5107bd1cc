package front

import (
	"slices"
	"time"

	"sekali/batch"
)

// recordGrowth is the most that a record grows behind those of other calls, by its length and its two deltas.
const recordGrowth = 13

// bundle is calls to one topic that are sent as one, with one batch for each partition.
type bundle struct {
	calls          []*appending
	bytes, records int
}

// mergedBytes bounds what a part adds to a batch of other calls.
func (p *part) mergedBytes() int { return p.bytes - batch.HeaderLen + recordGrowth*len(p.indexes) }

func (a *appending) mergedBytes() (n int) {
	for _, p := range a.parts {
		n += p.mergedBytes()
	}
	return n
}

// add takes a call, unless a batch might then be too large. The first always fits.
func (b *bundle) add(a *appending) bool {
	bytes := b.bytes + a.mergedBytes()
	if len(b.calls) > 0 && batch.HeaderLen+bytes > min(int(a.to.BatchBytesMax), splitBytes) {
		return false
	}
	b.calls, b.bytes, b.records = append(b.calls, a), bytes, b.records+len(a.records)
	return true
}

func (b *bundle) remove(a *appending) {
	i := slices.Index(b.calls, a)
	b.calls, b.bytes, b.records = slices.Delete(b.calls, i, i+1), b.bytes-a.mergedBytes(), b.records-len(a.records)
}

// merge returns the one call that has the records of all, in their order.
func (b *bundle) merge() *appending {
	last := b.calls[len(b.calls)-1]
	all := &appending{Caller: last.Caller, topic: last.topic, idHeader: last.idHeader,
		records: make([]Record, 0, b.records), byPartition: map[int32]*part{}}
	for _, a := range b.calls {
		a.merged = len(all.records)
		for _, r := range a.records {
			if r.Time.IsZero() {
				r.Time = time.UnixMilli(a.now)
			}
			all.records = append(all.records, r)
		}
		for _, p := range a.parts {
			into := all.byPartition[p.partition]
			if into == nil {
				into = &part{partition: p.partition, bytes: batch.HeaderLen,
					indexes: make([]int, 0, b.records/len(last.to.leaders))}
				all.byPartition[p.partition], all.parts = into, append(all.parts, into)
			}
			for _, i := range p.indexes {
				into.indexes = append(into.indexes, a.merged+i)
			}
			into.bytes, into.ids = into.bytes+p.mergedBytes(), into.ids || p.ids
		}
	}
	return all
}

// absorb takes the call's share of what became of its bundle. A part that is surely not stored stays to be sent.
func (a *appending) absorb(all *appending) {
	a.makeResults()
	for _, p := range a.parts {
		switch sent := all.byPartition[p.partition]; {
		case sent.done && sent.err == nil:
			for _, i := range p.indexes {
				a.results[i] = all.results[a.merged+i]
			}
			p.done = true
		case sent.uncertain:
			p.err, p.uncertain, p.done = sent.err, true, true
			if sent.done { // the rejection may speak of another call's record
				p.err = errorf(ErrRejected, "a batch with other calls' records got no response, and its repeat failed (%v)",
					sent.err.Kind)
			}
		}
	}
}

// own replaces the bytes of the call's records with copies. The records and their headers must be the call's already.
func (a *appending) own() {
	size := 0
	for _, p := range a.parts {
		size += p.bytes - batch.HeaderLen
	}
	slab := make([]byte, 0, size)
	move := func(b *[]byte) {
		if at := len(slab); *b != nil {
			slab = append(slab, *b...)
			*b = slab[at:]
		}
	}
	for i := range a.records {
		r := &a.records[i]
		move(&r.Key)
		move(&r.Value)
		for j := range r.Headers {
			move(&r.Headers[j].Value)
		}
	}
}
