package replica

import (
	"bytes"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/tier/tierformat"
)

// continuesTier reports whether an elected replica may lead without reusing offsets of the bucket (B12). One that may
// not first leaves the partition to the rest of the ISR. If it is elected again, it restarts at the tier end.
//
// Another epoch in the trusted part of its log is a damaged number, which no checksum covers, and no reason to give up
// records. The uploader compares the records, and corrects the number.
func (m *Manager) continuesTier(p *partition) bool {
	switch t := plog.Tiered(p.log); {
	case !t.Diverged(), p.trustedEnd() >= t.Mark().End:
		p.leftToISR = nil
		return true
	case p.resigning: // the outcome is awaited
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
		p.busy = true
		p.previous = plog.Position{} // the tail that goes voids no proof
		m.beside(&m.cuts, func() error {
			if err := m.keepReplaced(p.tp, p.place, diverged, true); err != nil {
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

// trustedEnd returns the offset below which an elected replica's log must agree with the bucket. That is its end,
// however stale its high watermark, since a clean election chooses a log with every committed record. But the last ISR
// member under a floor of 1 is elected without a proof, and a restored disk may have brought back a truncated tail.
func (p *partition) trustedEnd() int64 {
	switch k := p.key; {
	case k.Unclean():
		return 0
	case k.Floor == 1 && len(k.ISR) == 1 && len(k.Replicas) > 1:
		return p.log.Offsets().High
	}
	return p.log.Offsets().End
}

// keepReplaced sets aside what a copy must not lose when it is replaced: the records that an election has overridden,
// and after a restart at the tier end those below it. An election that went without a copy may have led to one.
func (m *Manager) keepReplaced(tp TP, place store.TP, diverged int64, restarts bool) error {
	key := m.cfg.View().Partition(tp)
	recovering := key != nil && key.Recovering
	if restarts || recovering {
		if err := m.keepUnverified(tp, place, diverged); err != nil {
			return err
		}
	}
	return m.keepOverridden(tp, place, diverged)
}

// keepUnverified sets aside the tiered records that a copy has below an offset. A leader's local start vouches for
// the bucket's copies below it (B5), except that of a restart at the tier end, and a follower cannot tell which it is.
func (m *Manager) keepUnverified(tp TP, place store.TP, below int64) error {
	r, err := store.KeepUnverified(m.cfg.Store, place, below)
	if err != nil {
		m.unkept.Store(tp, Halt{Partition: place.String(), Cause: err, Unkept: true})
		return err
	}
	m.unkept.Delete(tp)

	if r.Bytes > 0 {
		m.log.Warn("tiered records leave this copy before the bucket's were verified; they are kept in files",
			"partition", r.Partition, "first", r.First, "last", r.Last, "bytes", r.Bytes, "path", r.Dir)
		if m.cfg.Kept != nil {
			m.cfg.Kept()
		}
	}
	return nil
}

// holdsStart reports whether a follower has to wait for keepUnverified before it takes its leader's log start.
func (m *Manager) holdsStart(p *partition) bool {
	f := p.follow
	if f.unverified && f.phase == streaming {
		f.unverified = f.leaderStart > p.log.Offsets().Start && plog.Tiered(p.log).Mark().Holds()
	}

	if !f.unverified || p.storing || f.phase != streaming {
		return f.unverified
	}
	if m.now < f.keep.until {
		m.wakeAt(p, f.keep.until)
		return true
	}

	p.storing = true
	below := f.leaderStart
	m.beside(&m.cuts, func() error { return m.keepUnverified(p.tp, p.place, below) }, func(err error) {
		p.storing = false
		f.unverified = err != nil
		if err != nil {
			f.keep.fail(m.now, troubleMin, troubleMax)
		}
		m.touch(p)
	})
	return true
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
