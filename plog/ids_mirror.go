package plog

import (
	"sekali/batch"
	"sekali/internal/idmap"
)

// A mirrored log does not know when its ids arrived on the source, only that it was before they arrived here. So an id
// leaves the table when the source has forgotten it, or when space is needed and it has been here for a whole window.
// The table stays within its limit, so followers and replays, which keep the newest ids, keep all of these.

// admitMirrored returns the first batches of raw whose ids fit, at least one; under the id lock.
func (d *dedup) admitMirrored(raw []byte, floor, now int64) ([]byte, error) {
	c := d.cfg.Load()
	if !d.ready.Load() {
		return nil, ErrIDsUnavailable
	}

	d.table.ForgetBelow(floor)
	if c.Forget {
		return raw, nil
	}

	// Records are counted in place of their ids, which is cheap and never too few. Only if the first batch seems not
	// to fit are its ids counted.
	size, free := 0, max(c.MaxIDs-d.table.Held(), 0)
	for v := range batchesOf(raw) {
		if !v.Attrs().Control() && v.LastOffset() >= floor {
			free -= int(v.Count())
		}
		switch {
		case free >= 0:
			size += len(v)
		case size > 0:
			return raw[:size], nil
		default:
			return v, d.makeRoom(v, floor, now)
		}
	}
	return raw, nil
}

// makeRoom expires as many ids as one batch needs, or returns ErrIDsFull.
func (d *dedup) makeRoom(v batch.View, floor, now int64) error {
	c, n := d.cfg.Load(), 0
	if ids, err := idmap.Stored(v, d.header); err == nil { // takeMirrored reports the error
		for i := range ids.IDs {
			if v.BaseOffset()+int64(ids.IDs[i].Delta) >= floor {
				n++
			}
		}
		ids.Release()
	}
	if n == 0 {
		return nil
	}

	d.table.Expire(d.due(now), d.table.Held()+n-c.MaxIDs)
	if d.table.Held()+n > c.MaxIDs {
		d.group.Rejected[IDFull].Add(1)
		return ErrIDsFull
	}
	return nil
}

// takeMirrored enters the ids of the batches that lie below end; under the id lock.
func (d *dedup) takeMirrored(raw []byte, end, floor, now int64) {
	for v := range batchesOf(raw) {
		last := v.LastOffset()
		forgotten := last < floor && !v.Attrs().Control()
		if last >= end || forgotten {
			continue
		}
		if err := takeIDs(d.table, d.header, v, idmap.StampAt(now)); err != nil {
			d.l.late.put(opIDs, err)
		}
	}

	d.table.ForgetBelow(floor)
	if c := d.cfg.Load(); c.Forget {
		d.group.Forgotten.Add(int64(d.table.Shrink(c.MaxIDs, d.due(now))))
	}
}
