package replica

import (
	"bytes"

	"sekali/internal/cluster"
	"sekali/internal/tier/tierformat"
	"sekali/plog"
	"sekali/store"
)

// continuesTier reports whether an elected replica may lead without reusing offsets of the bucket (B12). One that may
// not first leaves the partition to the rest of the ISR. If it is elected again, it restarts at the tier end.
//
// Without an unclean election, what a replica knows to be committed is what the bucket holds. Another epoch there is
// then a damaged number, which no checksum covers, and no reason to give up records.
func (m *Manager) continuesTier(p *partition) bool {
	switch t := plog.Tiered(p.log); {
	case !t.Diverged(), !p.key.Recovering && p.log.Offsets().High >= t.Mark().End:
		p.leftToISR = nil
		return true
	case p.resigning:
	case len(p.key.ISR) > 1 && (p.leftToISR == nil || *p.leftToISR == p.key.LeaderEpoch):
		m.resignFrom(p, cluster.Unable, "its log does not continue the bucket")
		p.leftToISR = new(p.key.LeaderEpoch)
	case p.fetch == nil && m.mayRetry(p, &p.copy.retry):
		m.log.Error("the elected replica does not continue the bucket, and restarts empty at the tier end",
			"partition", p.place.String(), "log_end", p.log.Offsets().End, "tier_end", t.Mark().End)
		diverged := int64(nowhere)
		if end := t.Mark().End; p.log.Offsets().End >= end { // its epoch there is not the bucket's
			diverged = p.log.DivergedAt(p.log.EpochAt(end-1)-1, end)
		}
		m.attach(p, nil)
		p.busy, p.previous = true, plog.Position{} // the tail that goes voids no proof
		m.beside(&m.cuts, func() error {
			if err := m.keepOverridden(p.tp, p.place, diverged); err != nil {
				return err
			}
			return store.RestartAtTier(m.cfg.Store, p.place)
		}, func(err error) {
			if err != nil {
				m.warn("the restart at the tier end failed", p, "error", err)
			}
			m.resume(p, err)
		})
	}
	return false
}

// putLostKey tells a new replica of a tier that the metadata has forgotten. As leader it would otherwise report its
// local start as the log start, and consumers would skip the records in the bucket.
func putLostKey(log *plog.Log, localStart int64, put plog.PutFile) error {
	mark := plog.Tiered(log).Mark()
	if mark.LostSeq == 0 || localStart <= mark.Start {
		return nil
	}
	key := tierformat.Key{Start: mark.Start, End: localStart, Epoch: -1, Seq: mark.LostSeq}.Encode()
	return put(tierformat.KeyFile, int64(len(key)), bytes.NewReader(key))
}
