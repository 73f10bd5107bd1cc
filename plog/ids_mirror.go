package plog

import "sekali/internal/idmap"

// A mirrored log does not know when its ids arrived on the source, only that it was before they arrived here. So it
// keeps an id until the source has forgotten it. Since a source may report no floor, an id also goes when there are
// more than the limit and it has been here for a whole window.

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

// admitMirrored tests that the log may take more batches; under the id lock. Markers bring no ids.
func (d *dedup) admitMirrored(markers bool, floor, now int64) (err error) {
	if !d.ready.Load() {
		return ErrIDsUnavailable
	}

	excess := d.forgetMirrored(floor, now)
	d.publish()
	switch {
	case markers:
	case d.l.ids.node.Exhausted():
		err = errIDsMemory
	case excess > 0 && !d.cfg.Load().Forget && !d.outgrowsRelease():
		err = d.whyNotMore()
	default:
		d.l.ids.accepted()
	}

	if err != nil {
		d.group.Rejected[IDFull].Add(1)
		d.l.rejectedIDs(err)
	}
	return err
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
	d.forgetMirrored(floor, now)
}

// forgetMirrored forgets what may go, and returns by how many ids the limit is then exceeded.
func (d *dedup) forgetMirrored(floor, now int64) (excess int) {
	c := d.cfg.Load()
	limit := d.limitOrDefault(c)
	d.table.ForgetBelow(floor)

	if c.Forget {
		d.group.Forgotten.Add(int64(d.table.Shrink(limit, d.due(now))))
	} else if d.table.Count() > limit {
		d.table.Expire(d.due(now), d.table.Count()-limit)
	}
	return d.table.Count() - limit
}
