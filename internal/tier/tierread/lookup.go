package tierread

import (
	"context"
	"math"
	"slices"

	"sekali/batch"
	"sekali/internal/tier/tierformat"
	"sekali/internal/tier/whole"
)

// MaxTime is an upper bound of the timestamps.
func (p *Partition) MaxTime() int64 {
	if p.key.Holds() && p.key.Manifest == "" { // the key was lost
		return math.MaxInt64
	}
	return p.key.MaxTime
}

// walk gives visit the batches of an object from an offset on until it returns false, but only those of chunks that
// need accepts.
func (p *Partition) walk(ctx context.Context, o tierformat.Object, from int64, need func(tierformat.Chunk) bool,
	visit func(batch.View) (bool, error),
) error {
	x, err := await[tierformat.Index](ctx, p.index(o))
	if err != nil {
		return err
	}

	for _, c := range overlap(x, from, o.Next) {
		if !need(c) {
			continue
		}

		e := p.r.request(p.chunk(o, c))
		b, err := await[[]byte](ctx, e)
		if err != nil {
			return err
		}
		p.r.used(e, true)
		for _, v := range tierformat.Batches(b, from, o.Next) {
			if more, err := visit(v); !more || err != nil {
				return err
			}
		}
	}
	return nil
}

// OffsetForTime returns the first record whose timestamp is at or above ms, and that timestamp, or -1 and -1.
func (p *Partition) OffsetForTime(ctx context.Context, ms int64) (offset, time int64, err error) {
	m, err := await[tierformat.Manifest](ctx, p.manifest())
	offset, time = -1, -1

	for _, o := range m.Objects {
		if o.MaxTime < ms {
			continue
		}
		need := func(c tierformat.Chunk) bool { return c.MaxTime >= ms }
		err = p.walk(ctx, o, m.Start, need, func(v batch.View) (bool, error) {
			if v.Count() == 0 || v.MaxTime() < ms {
				return true, nil
			}
			err := v.Times(func(at, t int64) bool {
				if at >= m.Start && t >= ms {
					offset, time = at, t
				}
				return offset < 0
			})
			return offset < 0, err
		})
		if offset >= 0 || err != nil {
			break
		}
	}
	return offset, time, err
}

// OffsetOfMaxTime returns the first record with the largest timestamp, and that timestamp, or -1 and -1.
func (p *Partition) OffsetOfMaxTime(ctx context.Context) (offset, time int64, err error) {
	m, err := await[tierformat.Manifest](ctx, p.manifest())
	best := int64(-1)
	for _, o := range slices.Backward(m.Objects) {
		if o.MaxTime > best && err == nil {
			best, err = p.raiseTime(ctx, o, best)
		}
	}
	if best < 0 || err != nil {
		return -1, -1, err
	}
	return p.OffsetForTime(ctx, best)
}

// raiseTime returns the larger of best and the timestamps of an object. The maximum of an object or a chunk at the edge
// of the tier may be that of a record outside it.
func (p *Partition) raiseTime(ctx context.Context, o tierformat.Object, best int64) (int64, error) {
	start := p.key.Start
	if o.From > start && !o.Cut {
		return max(best, o.MaxTime), nil
	}

	need := func(c tierformat.Chunk) bool {
		if c.From >= start && c.Next <= o.Next {
			best = max(best, c.MaxTime)
		}
		return c.MaxTime > best
	}
	err := p.walk(ctx, o, start, need, func(v batch.View) (bool, error) {
		if v.Count() == 0 || v.MaxTime() <= best {
			return true, nil
		}
		return true, v.Times(func(at, t int64) bool {
			if at >= start {
				best = max(best, t)
			}
			return true
		})
	})
	return best, err
}

// EpochAt is -1 unless the leader epoch of an offset is known without a request.
func (p *Partition) EpochAt(offset int64) int32 {
	if offset == p.key.End-1 {
		return p.key.Epoch
	}
	m, _ := p.r.peek(p.manifestName()).(tierformat.Manifest)
	return m.EpochAt(offset)
}

// TryEpochEnd returns the largest epoch at or below the given one that wrote here, and the offset after its last batch.
func (p *Partition) TryEpochEnd(epoch int32) (int32, int64, whole.Download, error) {
	manifest := p.manifest()
	m, ok := try[tierformat.Manifest](manifest)
	if !ok {
		download, err := miss(manifest)
		return -1, -1, download, err
	}

	found := epoch
	for _, e := range m.Epochs {
		if e.Epoch > epoch {
			return found, e.Start, nil, nil
		}
		if e.Epoch >= 0 {
			found = e.Epoch
		}
	}
	return found, m.End, nil, nil
}

// IntactUntil returns an offset such that no repair has discarded records between from and it. It returns from itself
// at a discarded or unreadable batch.
func (p *Partition) IntactUntil(ctx context.Context, from int64) int64 {
	m, _ := await[tierformat.Manifest](ctx, p.manifest()) // a read of that offset reports the error
	for _, o := range m.Overlap(from, m.End) {
		if !o.GivenUp {
			from = o.Next
			continue
		}

		intact := true
		err := p.walk(ctx, o, from, func(tierformat.Chunk) bool { return true }, func(v batch.View) (bool, error) {
			intact = !v.GivenUp()
			if intact {
				from = v.LastOffset() + 1
			}
			return intact, nil
		})
		if !intact || err != nil {
			break
		}
		from = o.Next
	}
	return from
}
