package replica

import (
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// epochsOf lists the leader epochs of a log from its last committed batch to its end.
func epochsOf(log *plog.Log, at plog.Position) (epochs []peer.EpochEnd) {
	for offset := max(at.High-1, at.Start); offset < at.End; {
		epoch := log.EpochAt(offset)
		offset = max(log.DivergedAt(epoch, at.End), offset+1)
		epochs = append(epochs, peer.EpochEnd{Epoch: epoch, End: offset})
	}
	return epochs
}

// agreedEnd returns the end of the part of a log that a history does not contradict (R16). What is deleted or
// compacted cannot be compared: it counts as agreed, but with the epoch -1.
func agreedEnd(log *plog.Log, at plog.Position, h cluster.History) peer.EpochEnd {
	// The log and the history agree up to the end of the latest epoch that both have. If the log has nothing more from
	// before the history's own epoch, all of it is agreed.
	settled := max(log.DenseFrom(), h.Start)
	agreed := settled
	for _, e := range h.Epochs {
		if end := log.DivergedAt(e.Epoch, e.End); end > agreed && log.EpochAt(end-1) == e.Epoch {
			agreed = end
		}
	}
	if h.Epoch == 0 || agreed >= log.DivergedAt(h.Epoch-1, at.End) {
		agreed = at.End
	}

	if agreed <= settled {
		return peer.EpochEnd{Epoch: -1, End: agreed}
	}
	return peer.EpochEnd{Epoch: log.EpochAt(agreed - 1), End: agreed}
}

// reportPosition tells all nodes what a copy without a role holds, if the next election may depend on that (R15).
func (m *Manager) reportPosition(p *partition) {
	outside := !p.key.InISR(m.cfg.ID)
	if p.dropped || p.busy || p.short || m.nodeEpoch == 0 || p.key.Leader != cluster.NoNode {
		return
	}
	awaitsProof := !outside && !m.view.Proven(p.key, m.cfg.ID)
	if !awaitsProof && !m.view.Compares(p.key) {
		return
	}

	if p.log == nil || p.log.Err() != nil {
		if p.undecided || outside { // outside the ISR, a copy that is not going to open counts as empty
			m.broadcast(peer.Position{
				TP: p.tp, Rev: int64(p.key.Rev), NodeEpoch: m.nodeEpoch, LastEpoch: -1, Closed: !outside || !p.copy.hopeless,
			})
		}
		return
	}

	at := p.log.Position()
	// Only what is flushed is reported, so the report waits for the flush.
	if at.Durable < at.End {
		m.wakeAt(p, m.now+tick)
		return
	}

	agreed := agreedEnd(p.log, at, p.key.History())
	own, err := m.cfg.Store.Copy(p.place)
	misses := m.cfg.Receipts.Misses(p.tp, p.log)
	vouched, lastBase := lastBatchOf(p.log, agreed)
	m.broadcast(peer.Position{
		TP: p.tp, Rev: int64(p.key.Rev), NodeEpoch: m.nodeEpoch, High: at.High, Vouched: vouched, LastBase: lastBase,
		Start: at.Start, End: agreed.End, LastEpoch: agreed.Epoch, Surplus: agreed.End < at.End, Epochs: epochsOf(p.log, at),
		Shortened: err != nil || own.Shortened() || misses, MeetsReceipt: !misses,
		Faulty: p.fetch != nil || p.diagnose(nil) != whole,
	})
}

func (m *Manager) broadcast(report peer.Position) {
	m.positions = append(m.positions, report)
	for _, k := range m.links {
		if k.up {
			k.out.Positions = append(k.out.Positions, report)
			m.sendFull(k)
		}
	}
}

// reopening is what a log has lost by being opened again after a fault, while its node ran.
type reopening struct {
	previous  plog.Position
	short     bool  // it lacks what it had flushed, and its proof is not void yet
	cutBefore int32 // it lost a tail before this leader epoch
}

// lostTail reports whether the log has lost a tail that no stored history contradicts yet.
func (p *partition) lostTail() bool { return p.key.History().Epoch < p.cutBefore }

// noteLength compares the log that a partition gets with the one that it had.
func (p *partition) noteLength(next *plog.Log) {
	if p.log != nil {
		p.previous = plog.Position{Durable: p.log.Durable(), End: p.log.Offsets().End}
	}
	if next != nil && next.Offsets().End < p.previous.End && !p.copy.released {
		p.short = p.short || next.Offsets().End < p.previous.Durable
		p.cutBefore = p.key.LeaderEpoch + 1
	}
}

// disprove voids the proof of a copy that has lost what it had flushed. The copy has no role until that is stored.
func (m *Manager) disprove(p *partition) {
	p.busy = true
	m.cfg.Agent.Disprove(p.tp, func(err error) {
		m.call(func() {
			if err == nil { // otherwise the node stops
				p.busy, p.short = false, false
				m.assign(p.tp)
			}
		})
	})
}

// beginHistory notes the log with which a term begins.
func (l *leader) beginHistory(p *partition, at plog.Position) {
	log, key := p.log, p.key
	l.history = cluster.History{Epoch: key.LeaderEpoch, Start: at.Start, Epochs: epochsOf(log, at)}
	l.history.From = max(at.High-1, at.Start)
	l.contradicted = agreedEnd(log, at, key.History()).End < at.End || p.lostTail()
}

// unproven reports whether a follower is an ISR member without a proof.
func (l *leader) unproven(f *progress) bool {
	return l.verifies && l.key.InISR(f.node.id) && !l.key.HasProof(f.node.lineage)
}

// awaitsHistory reports whether a follower's request has to wait until the key holds this leader's history (R16). A
// member that cuts a tail, or may have lost one, could get it back with an earlier state of its disk. Any other replica
// is admitted by a proposal, which carries the history.
func (l *leader) awaitsHistory(f *progress, diverged bool) bool {
	waits := l.verifies && l.counts(f) && l.key.History().Epoch != l.history.Epoch &&
		(diverged || l.contradicted || l.unproven(f))
	l.historyDue = l.historyDue || waits
	return waits
}

// exposed reports whether a replica outside the ISR could win a comparison with a tail that this leader lacks (R21).
// Until its history is stored, the leader must not act on the absence of any record.
func (l *leader) exposed() bool {
	return l.verifies && len(l.key.ISR) < len(l.key.Replicas) && l.key.History().Epoch != l.history.Epoch
}

// proofs returns the unproven members that have met the test of an admission.
func (l *leader) proofs(at plog.Position) (out []*progress) {
	for _, f := range l.followers {
		if l.unproven(f) && l.admissible(f) && l.caughtUp(f, at.High) && f.start >= at.Start {
			out = append(out, f)
		}
	}
	return out
}

// Ends returns where each copy ended when the manager was closed, or nil if one had lost its log or a part of it.
// Nothing beyond these ends was acknowledged. It must be called after Close.
func (m *Manager) Ends() map[TP]plog.Position { return m.ends }

func (m *Manager) noteEnds() {
	ends := make(map[TP]plog.Position, len(m.partitions))
	for tp, p := range m.partitions {
		m.endRole(p)
		if p.log == nil || p.short || p.lostTail() || p.log.Err() != nil {
			return
		}
		ends[tp] = p.log.Position()
	}
	m.ends = ends
}
