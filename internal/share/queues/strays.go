package queues

import "sekali/internal/share"

// keepStrays remembers a partition's stray receipts before other records can have its offsets from an offset on.
func (g *group) keepStrays(p *partition, from int64) {
	if strays, found := p.Strays(from); found {
		g.record.Strays = g.record.Strays.With(p.Topic, strays)
		g.pending.record, g.pending.strays = true, true
	}
}

// ambiguous reports whether a claim may be meant for records that no longer exist. If it is not, its records return
// with higher counts, which in the end are above those of all strays.
func (g *group) ambiguous(part *ClaimPart, receipts []share.Span) bool {
	if part.Incarnation != 0 || !g.record.Strays.Include(part.Topic, receipts) {
		return false
	}
	g.warn("a claim was rejected because a worker may hold the same receipt for a record that no longer exists; a "+
		"later delivery will pass", "group", g.id, "topic", part.Topic, "partition", part.Partition)
	return true
}

// excuseAmbiguous keeps deliveries whose claim would be ambiguous from counting towards the limit. The other grants
// of the call are not given up either, since the worker may claim all in one transaction.
func (c *call) excuseAmbiguous() {
	strays, ambiguous := c.g.record.Strays, false
	if len(strays) == 0 || !c.Session || !c.set.Committed {
		return
	}
	for i, out := range c.reply.Parts {
		ambiguous = ambiguous || strays.Include(c.Parts[i].Topic, out.Grants)
	}
	c.granted(func(p *partition, grants []share.Span) {
		if s := strays.Of(p.Topic); s.Count > 0 {
			s.Count += min(c.set.DeliveryLimit-1, share.CountMax-s.Count)
			p.Excuse(s)
		}
		if ambiguous {
			p.Excuse(grants...)
		}
	})
}
