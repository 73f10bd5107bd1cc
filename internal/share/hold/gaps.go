package hold

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/share/serve"
)

// gap is the offsets from a consumer group's committed one up to, but without, to, none of which has a record to read.
//
// Most consumers commit the offset after their last record. If a transaction's marker or a dropped duplicate follows
// it, a group that has read everything holds that segment until the partition gets another record, which is no finding.
// The segment stays all the same. A consumer can resume at such a deleted offset (package norecords), but not at a
// leader of release 0.6.0, nor if the note of the deletion has failed. It would be out of range, and with
// auto.offset.reset=latest would skip the held records that have come since. A queue has no such offsets, since its
// workers finish them.
type gap struct {
	from, to int64
	closed   bool // a record is at to
}

// pass returns where a group with this committed offset gets its next record, as far as that is known.
func (g gap) pass(offset int64) int64 {
	if g.from <= offset && offset < g.to {
		return g.to
	}
	return offset
}

// next returns the lowest offset at which a reader may have a record to finish.
func (s *standing) next() int64 { return s.gap.pass(s.start) }

// passGaps finds the next record of each consumer group that holds an expired segment. It reads a log once for each
// committed offset. A read that fails comes again.
func (k *Keeper) passGaps(ctx context.Context, all []held) {
	ctx, cancel := clock.WithTimeout(ctx, k.clk, stepWait)
	defer cancel()

	groups := k.lists.c.Groups()
	for _, h := range all {
		for _, reader := range h.readers {
			if groups[reader].On {
				k.passGap(ctx, h, reader)
			}
		}
	}
}

func (k *Keeper) passGap(ctx context.Context, h held, group string) {
	k.mu.Lock()
	p := k.partitions[h.Key]
	s, limit := p.readers[group], p.lastExpired()
	from := s.next()
	atRecord := s.gap.closed && s.gap.to == from
	mayMove := s.current(k.clk.Mono()) && limit > 0 && from < limit && !atRecord
	k.mu.Unlock()
	if !mayMove {
		return
	}

	next, found, err := serve.NextRecord(ctx, h.Log, max(from, h.Log.Offsets().Start), limit)
	if err != nil {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	if s.gap.to == from {
		from = s.gap.from
	}
	s.gap = gap{from, next, found}
}
