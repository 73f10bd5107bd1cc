package share

// Below returns the Start, Done and Waiting of a log that ends at end.
func (p Progress) Below(end int64) Progress {
	out := Progress{TP: p.TP, Start: min(p.Start, end)}
	for _, s := range p.Done {
		s.Last = min(s.Last, end-1)
		if s.First <= s.Last {
			out.Done = append(out.Done, s)
		}
	}

	for _, w := range p.Waiting {
		w.Last = min(w.Last, end-1)
		if w.First <= w.Last {
			out.Waiting = append(out.Waiting, w)
		}
	}

	return out
}

// Positions returns the group's progress in a topic that has so many partitions now. It leaves out those to which
// share.auto.offset.reset still applies.
func (g *Stored) Positions(topic string, partitions int32) (all []Progress) {
	fresh, known := g.Fresh[topic]
	for n := range partitions {
		tp := TP{topic, fresh.ID, n}
		if p := g.Partitions[tp]; p != nil {
			all = append(all, p.Whole())
		} else if known && !fresh.Has(n) {
			all = append(all, Progress{TP: tp})
		}
	}
	return all
}

// NativeSettings are the settings that give a share group of Kafka the start and the isolation of Defaults.
func NativeSettings() map[string]string {
	return map[string]string{"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
}
