package queues

import "sekali/internal/share"

// keepStrays remembers a partition's stray receipts before other records can have its offsets from an offset on.
func (g *group) keepStrays(p *partition, from int64) {
	if strays, found := p.Strays(from); found {
		g.record.Strays = g.record.Strays.With(p.Topic, strays)
		g.pending.record, g.pending.strays = true, true
	}
}

// deleteProgress forgets the chosen topics, but for their stray receipts: a paused worker outlives that order, and the
// topic may be created again before or after it.
func (g *group) deleteProgress(chosen func(topic string) bool) {
	all := map[string]share.Forgotten{}
	for topic, strays := range g.record.Strays {
		if chosen(topic) {
			all[topic] = share.Forgotten{Span: strays}
		}
	}

	for tp, p := range g.parts {
		if strays, found := p.Strays(0); found && chosen(tp.Topic) {
			all[tp.Topic] = all[tp.Topic].With(share.Forgotten{ID: tp.ID, Span: strays})
		}
	}

	g.forget(chosen)
	g.record.Strays = g.record.Strays.Without(chosen)
	g.pending.forgotten = all
}

// strays covers the receipts that workers may hold for other records than a topic has at their offsets.
func (g *group) strays(topic string) share.Span {
	all := share.Forgotten{Span: g.record.Strays.Of(topic)}
	if spares := g.service.cfg.Spares; spares != nil {
		id, _, _ := g.shard.Topic(topic)
		for _, name := range [...]string{topic, share.AnyTopic} {
			if old := spares.Strays(g.id, name); old.ID != id {
				all = all.With(old)
			}
		}
	}
	return all.Span
}

// ambiguous reports whether a claim may be meant for records that no longer exist. If it is not, its records return
// with higher counts, which in the end are above those of all strays.
func (g *group) ambiguous(part *ClaimPart, receipts []share.Span) bool {
	if part.Incarnation != 0 || !share.MayBe(g.strays(part.Topic), receipts) {
		return false
	}

	g.warn("a claim was rejected because a worker may hold the same receipt for a record that no longer exists; a "+
		"later delivery will pass", "group", g.id, "topic", part.Topic, "partition", part.Partition)
	return true
}

// excuseAmbiguous keeps deliveries whose claim would be ambiguous from counting towards the limit. The other grants
// of the call are not given up either, since the worker may claim all in one transaction.
func (c *call) excuseAmbiguous() {
	if !c.Session || !c.set.Committed {
		return
	}

	ambiguous := false
	c.granted(func(p *partition, grants []share.Span) {
		ambiguous = ambiguous || share.MayBe(c.g.strays(p.Topic), grants)
	})

	c.granted(func(p *partition, grants []share.Span) {
		if s := c.g.strays(p.Topic); s.Count > 0 {
			s.Count += min(c.set.DeliveryLimit-1, share.CountMax-s.Count)
			p.Excuse(s)
		}
		if ambiguous {
			p.Excuse(grants...)
		}
	})
}
