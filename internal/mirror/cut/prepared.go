package cut

import "slices"

// Prepared is a transaction that a database decides. All its records are below the cut, and so is all that its program
// had read, so it can still commit on the target.
type Prepared struct {
	ID, Token string
	Offsets   map[OffsetKey]Offset // that its commit would set
}

// prepared describes an open transaction if it was prepared before the round began.
//
// It leaves out one that acknowledges the records of a queue, or may be about to. The target cannot take that over, and
// delivers those records again, so their outputs have to abort.
func (c *closure) prepared(t *txn) (Prepared, bool) {
	if !c.wasPrepared(t) {
		return Prepared{}, false
	}

	out := Prepared{ID: t.id, Token: t.prepared, Offsets: map[OffsetKey]Offset{}}
	for _, p := range t.partitions {
		if p.Topic != OffsetsTopic {
			continue
		}

		s := c.spanAcross(p, t.pid)
		if s == nil {
			return Prepared{}, false
		}
		for _, o := range s.staged {
			if o.queue != nil {
				return Prepared{}, false
			}
			if end, mirrored := c.ends[o.key.Partition]; mirrored && !o.deleted {
				o.value.Offset = min(o.value.Offset, end)
				out.Offsets[o.key] = o.value
			}
		}
	}
	return out, true
}

// wasPrepared reports whether a transaction was prepared before the round began.
func (c *closure) wasPrepared(t *txn) bool { return t.preparedAt < c.r.S1[t.state.Partition] }

// spanAcross returns the span that a producer has open at the round's end of a partition, or nil.
func (c *closure) spanAcross(p Partition, pid int64) *span {
	l, end := c.f.logs[p], c.r.D[p]
	if l == nil {
		return nil
	}

	across := func(s *span) bool { return s != nil && s.pid == pid && s.first < end && s.marker >= end }
	if i := slices.IndexFunc(l.commits, across); i >= 0 {
		return l.commits[i]
	}
	if across(l.open[pid]) {
		return l.open[pid]
	}
	return nil
}
