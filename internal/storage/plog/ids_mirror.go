package plog

import (
	"sekali/batch"
	"sekali/internal/storage/idmap"
)

// A mirrored log does not know when its ids arrived on the source, only that it was before they arrived here. So it
// keeps an id until the source has forgotten it. If the source reports no floor, or the log can have no runs, an id
// also goes when there are more than the limit and it has been here for a whole window.

// listForMirrored lists the directory's feature if some batches may bring more ids than a release without runs would
// rebuild; no lock is held. Records are counted in place of their ids, which is cheap and never too few.
func (l *Log) listForMirrored(raw []byte) {
	d, node := l.ids.state.Load(), l.ids.node
	if d == nil || node.Listed() || !node.Permitted() {
		return
	}

	c, n := d.cfg.Load(), int(max(d.count.Load(), d.held.Load()))
	for v := range batchesOf(raw) {
		n += int(v.Count())
	}
	if !c.Forget && n > d.limitOrDefault(c) {
		l.listIDFeature()
	}
}

// admitMirrored returns the first batches of raw that the log may take, at least one; under the id lock. Markers bring
// no ids.
func (d *dedup) admitMirrored(raw []byte, markers bool, floor, now int64) (run []byte, err error) {
	if !d.serves() {
		return nil, ErrIDsUnavailable
	}

	d.forgetMirrored(floor, now)
	defer d.publish()
	switch {
	case markers:
		return raw, nil
	case d.l.ids.node.Exhausted():
		err = errIDsMemory
	case d.cfg.Load().Forget || d.outgrowsRelease():
		run = raw
	default:
		run, err = d.withinLimit(raw, floor, now)
	}

	if err != nil {
		d.group.Rejected[IDFull].Add(1)
		d.l.rejectedIDs(err)
		return nil, err
	}
	d.l.ids.accepted()
	return run, nil
}

// withinLimit returns the first batches of raw whose ids fit in a log that can have no runs. A rebuild there keeps only
// as many ids as the limit, so one more could be stored twice after a takeover.
func (d *dedup) withinLimit(raw []byte, floor, now int64) ([]byte, error) {
	limit := d.limitOrDefault(d.cfg.Load())

	// Records are counted in place of their ids. Only if the first batch seems not to fit are its ids counted.
	size, free := 0, max(limit-d.table.Count(), 0)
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
			return v, d.expireFor(v, limit, floor, now)
		}
	}
	return raw, nil
}

// expireFor expires as many ids as one batch needs to stay within a limit, or returns why it has to wait.
func (d *dedup) expireFor(v batch.View, limit int, floor, now int64) error {
	n := 0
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

	d.table.Expire(d.due(now), d.table.Count()+n-limit)
	if d.table.Count()+n > limit {
		return d.whyNotMore()
	}
	return nil
}

// takeMirrored enters the ids of the batches that lie below end; under the id lock.
func (d *dedup) takeMirrored(raw []byte, end, floor, now int64) {
	for v := range batchesOf(raw) {
		last := v.LastOffset()
		forgotten := last < floor && !v.Attrs().Control() && !d.lengthened
		if last >= end || forgotten {
			continue
		}
		if err := takeIDs(d.table, d.header, v, idmap.StampAt(now)); err != nil {
			d.l.late.put(opIDs, err)
		}
	}
	d.forgetMirrored(floor, now)
}

// forgetMirrored forgets what may go. A source's floor counts for more than the window here, which may be outdated.
func (d *dedup) forgetMirrored(floor, now int64) {
	c := d.cfg.Load()
	limit := d.limitOrDefault(c)
	if d.lengthened { // the mirror may have read the floor before that
		d.table.ForgetBelow(d.safeFloor(floor, now))
	} else {
		d.table.ForgetBelow(floor)
	}

	if c.Forget {
		d.group.Forgotten.Add(int64(d.table.Shrink(limit, d.due(now))))
	} else if floor == 0 && d.table.Count() > limit {
		d.table.Expire(d.due(now), d.table.Count()-limit)
	}
}
