package share

import (
	"math/rand/v2"
	"time"
)

const (
	// SpreadShare is the most that spreading adds to a backoff, as a divisor.
	SpreadShare = 4
	// spreadParts is into how many parts adjacent records that fail at once are divided. Each part takes a run.
	spreadParts = 16
)

// backingOff are records whose backoff has begun since the last Settle.
type backingOff struct {
	Span
	backoff time.Duration
}

// spread lengthens the new backoffs by different amounts, so that records which have failed together do not return
// together to a service that is recovering. The amounts depend only on the receipts, so a simulation can be repeated.
func (p *Partition) spread() {
	for _, b := range p.backingOff {
		steps := uint64(b.backoff.Milliseconds() / SpreadShare / dueStep)
		if steps == 0 {
			continue
		}

		size := (b.Len() + spreadParts - 1) / spreadParts
		for first := b.First; first <= b.Last; first += size {
			random := rand.NewPCG(uint64(first), uint64(p.TP.Partition)<<16|uint64(b.Count)).Uint64()
			extra := int64(random%(steps+1)) * dueStep

			p.runs.edit(Span{First: first, Last: min(first+size-1, b.Last)}, func(r *run) {
				if r.waits() && r.due < Parked {
					r.due = min(r.due+extra, Parked-1)
				}
			})
		}
	}
	p.backingOff = nil
}
