package share

import (
	"iter"
	"time"
)

// Taker stands for the worker that a record was delivered to; 0: it is not known. It is not stored, and only serves to
// tell operators whose locks expire: a receipt is valid whoever presents it.
type Taker uint32

// Attribute notes who gets some grants. It precedes Deliver.
func (p *Partition) Attribute(grants []Span, to Taker) {
	p.editGranted(grants, func(r *run) { r.taker = to })
}

// EndedLocks yields the deliveries that Expire is about to fail.
func (p *Partition) EndedLocks(now time.Duration) iter.Seq2[Taker, Span] {
	return func(yield func(Taker, Span) bool) {
		for i := range p.runs {
			r := &p.runs[i]
			if r.is(acquired) && r.until <= now && !yield(r.taker, r.Span) {
				return
			}
		}
	}
}
