package plog

// Shorten leaves the segments out of an image of this log that the tier has, and that a start of the copy would not
// miss: those that local retention could delete. It is called before Size and Files.
func (t Tier) Shorten(m *Image) {
	snapshots := m.snapshots()
	if len(snapshots) == 0 {
		return
	}

	limit, n := min(m.tiered, snapshots[len(snapshots)-1]), 0
	for n+1 < len(m.segs) && m.segs[n+1].ID().Base <= limit {
		n++
	}
	if n > 0 {
		m.done(n)
		m.segs, m.copied = m.segs[n:], 0
		m.Start = max(m.Start, m.segs[0].ID().Base)
	}
}

// dispensable is the offset below which the tier stands in for the log; under Log.mu.
func (t Tier) dispensable() int64 {
	if m := t.Mark(); t.l.cfg.Tier.On && m.Holds() {
		return t.l.belowIDs(min(m.End, t.l.lim.stable.Load()))
	}
	return 0
}
