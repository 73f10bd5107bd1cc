package pidmap

// InheritRefusals is for a map that was rebuilt after a truncation and replaces old. A producer that it does not know
// must begin at sequence 0, as after Refuse, if old had refused its first batch or holds all of its batches since
// sequence 0: those were cut, and the ones behind them must not pass as an unknown producer's first. A loss that old
// knows of (MarkLost) is kept too.
func (m *Map) InheritRefusals(old *Map, touch int64) {
	if old.lostBelow > 0 {
		m.MarkLost(old.lostBelow, touch)
	}

	for c := range old.chunks {
		for i := range old.chunks[c].entries {
			e := &old.chunks[c].entries[i]
			if e.pid < 0 {
				continue
			}

			holdsAll := e.n > 0 && int64(e.span) == int64(e.lastSeq[e.head])+1
			if !e.stored() || holdsAll {
				m.Refuse(&Batch{PID: e.pid, Epoch: e.epoch, Touch: touch})
			}
		}
	}
}
