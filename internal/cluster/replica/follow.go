package replica

import (
	"errors"
	"fmt"

	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

// newSession returns a number that no other session of this node has, of an earlier incarnation either.
func (m *Manager) newSession() int64 {
	m.sessions++
	return m.nodeEpoch<<32 + m.sessions
}

// stepFollower asks the leader for batches, or acknowledges those that are flushed, and no others (R7).
func (m *Manager) stepFollower(p *partition) {
	f, k := p.follow, m.link(p.follow.leader)
	m.admitReaders(p)

	switch {
	case p.busy || !k.up:
	case f.phase == idle && m.now < f.retry.until:
		m.wakeAt(p, f.retry.until)
	case f.phase == idle:
		at := p.log.Position()
		f.ask(m.newSession())
		k.out.Follows = append(k.out.Follows, withLastBatch(p.log, peer.Follow{
			TP: p.tp, Epoch: f.epoch, Session: f.session, NodeEpoch: m.nodeEpoch,
			End: at.End, LastEpoch: at.LastEpoch, High: at.High, LostTail: p.lostTail(),
		}))
	case f.phase == streaming && m.holdsStart(p): // once it is admitted, the key would not show the reason any more
	case f.phase == streaming && m.replacesForHead(p): // it acknowledges nothing more
	case f.phase == streaming:
		durable, start := p.log.Durable(), p.log.Offsets().Start
		m.cfg.Receipts.Note(p.tp, p.log, durable, !p.key.InISR(m.cfg.ID) || m.view.Proven(p.key, m.cfg.ID))
		if f.acknowledge(durable, start) {
			p.copy.released = false // it may be admitted from here on
			k.out.Acks = append(k.out.Acks, peer.Ack{
				TP: p.tp, Epoch: f.epoch, Session: f.session, Durable: durable, Start: start, Serves: f.offers,
			})
		}

		if f.leaderStart > start {
			m.storeStart(p)
		}
	}

	m.sendFull(k)
}

// storeStart follows the leader's log start. After a failure the store's housekeeping tries again.
func (m *Manager) storeStart(p *partition) {
	if m.holdsStart(p) || !p.log.FollowStart(p.follow.epoch, p.follow.leaderStart) || p.storing {
		return
	}

	p.storing = true
	m.beside(&m.starts, p.log.StoreStart, func(err error) {
		p.storing = false
		if err == nil {
			m.touch(p)
		}
	})
}

// following returns the partition to whose session an entry belongs, or nil.
func (m *Manager) following(k *link, tp TP, epoch int32, session int64) *partition {
	if p := m.partitions[tp]; p != nil && p.follow.expects(k.id, epoch, session) {
		m.touch(p)
		return p
	}
	return nil
}

func (m *Manager) onBatches(k *link, b *peer.Batches) {
	if p := m.following(k, b.TP, b.Epoch, b.Session); p != nil {
		m.arrivals.add(p, b)
	}
}

// storeBatches appends one entry. It runs beside calls for other partitions, and so may change nothing but p.
func (m *Manager) storeBatches(p *partition, b *peer.Batches) (err error) {
	if end := p.log.Offsets().End; !p.follow.accept(b, end) {
		return fmt.Errorf("batches begin at offset %d, the log ends at %d", b.From, end)
	}

	p.followed = true
	p.leftToISR = nil
	p.copy.diverged = nowhere
	followIDs(b, p.log)

	for i := 0; i < len(b.Parts) && err == nil; i++ {
		err = p.log.Replicate(b.Epoch, b.Parts[i])
		m.count.bytesReceived.Add(int64(len(b.Parts[i])))
	}
	p.log.Commit(b.Epoch, b.High)
	return err
}

func (m *Manager) storeFailed(p *partition, err error) {
	m.warn("follower cannot store batches", p, "error", err)
	m.storeStart(p) // on a full disk this is what makes room
	if f := p.follow; errors.Is(err, plog.ErrFollow) && f.session != 0 {
		m.blameLeader(p, f.leader, f.epoch, f.session)
	} else {
		m.withdraw(p)
	}
	p.follow.fail(m.now, retryMax)
}

// withdraw tells the leader that a follower has ended its session, so that nothing more is sent.
func (m *Manager) withdraw(p *partition) {
	if f := p.follow; f.session != 0 {
		m.link(f.leader).reject(p.tp, f.epoch, f.session, peer.Unavailable)
	}
}

func (m *Manager) onConfirm(k *link, c peer.Confirm) {
	p := m.partitions[c.TP]
	k.out.Confirmed = append(k.out.Confirmed, peer.Confirmed{
		TP: c.TP, Epoch: c.Epoch, Round: c.Round, Following: p != nil && p.follow.follows(k.id, c.Epoch),
	})
}

// onDiverged truncates a follower's log to the part that it shares with its leader. A worker does that, after it has
// set aside what may be the last copy of acknowledged records. The follower then asks again.
func (m *Manager) onDiverged(k *link, d peer.Diverged) {
	p := m.following(k, d.TP, d.Epoch, d.Session)
	if p == nil {
		return
	}

	log := p.log
	end, offset := log.Offsets().End, log.DivergedAt(d.LastEpoch, d.End)
	if offset >= end { // asking again at once would get the same verdict
		p.follow.fail(m.now, retryMin)
		return
	}

	p.follow.end()
	p.busy = true

	recovered := !p.followed && p.led < 0 // the log is still as the previous run left it
	high := log.Offsets().High
	overridden := p.key.MayOverride(log.EpochAt(offset)) // the high watermark here may trail what was acknowledged
	m.beside(&m.cuts, func() (err error) {
		// A divergence among committed batches may be no more than a damaged leader epoch, which no checksum covers. Then
		// only the uncommitted tail goes, and the healer corrects the epoch.
		var misstamped bool
		if offset < high {
			misstamped, err = m.cfg.Heal.DiffersInEpoch(p.tp, k.id, log, offset)
			if err != nil {
				return err
			}
		}
		if misstamped {
			offset = high
		}

		if overridden && offset >= high {
			if err := m.keepOverridden(p.tp, p.place, offset); err != nil {
				return err
			}
		}
		if recovered && offset >= high && offset < end {
			if err := m.keepTail(p, log, offset); err != nil {
				return err
			}
		}

		if err := log.Truncate(d.Epoch, offset); err != nil || !misstamped {
			return err
		}
		return m.cfg.Heal.DoubtLastEpoch(p.place, log)
	}, func(err error) {
		p.busy = false
		if !p.dropped {
			m.truncated(p, offset, end, err)
			m.assign(p.tp)
		}
	})
}

// keepTail saves what a copy is about to cut of its previous run. The stored high watermark trails the true one, so
// these may be the last copies of records that a majority has forgotten. After an error nothing may be cut.
func (m *Manager) keepTail(p *partition, log *plog.Log, offset int64) error {
	var name string
	// The cut gives the reserve its room back, and only a replica that follows learns what retention lets it delete.
	err := m.cfg.Store.Needed(func() (err error) {
		name, err = plog.KeepTail(log, offset)
		return err
	})
	if err != nil {
		// This also copies a tail that is damaged or too large for memory, and raises a finding while there is no room.
		return m.keepOverridden(p.tp, p.place, offset)
	}

	m.unkept.Delete(p.tp)
	m.log.Warn("batches from before the restart, which the leader lacks, are cut and kept in a file",
		"partition", p.place.String(), "offset", offset, "path", name)
	return nil
}

// truncated takes the outcome of a truncation. What is committed is never cut (R9); only after an unclean election may
// a copy that holds more than its leader be replaced.
func (m *Manager) truncated(p *partition, offset, end int64, err error) {
	switch {
	case err == nil:
		m.count.truncations.Add(1)
		m.log.Info("follower truncated its log", "partition", p.place.String(), "from", end, "to", offset)
	case !errors.Is(err, plog.ErrCommitted):
		m.warn("follower cannot truncate its log", p, "error", err)
		p.follow.fail(m.now, retryMax)
	case p.key.Unclean(), p.key.MayHoldOverridden(m.cfg.ID),
		p.key.Adds(m.cfg.ID) && !p.key.InISR(m.cfg.ID): // the copy of an earlier stay may be older
		p.copy.diverged = offset
		m.outrun(p)
	default:
		m.count.truncationsRejected.Add(1)
		m.log.Error("the leader lacks records that are committed here; this replica keeps them and stops following. "+
			"Was the leader's directory restored from a copy?",
			"partition", p.place.String(), "leader", p.follow.leader, "error", err)
		m.haltFollower(p, err)
		m.cfg.Agent.Depose(p.tp, p.follow.epoch)
	}
}

func (m *Manager) onSeed(k *link, s peer.Seed) {
	if p := m.following(k, s.TP, s.Epoch, s.Session); p != nil {
		m.outrun(p)
		m.assign(p.tp)
	}
}

// outrun notes that a follower's copy cannot be continued.
func (m *Manager) outrun(p *partition) {
	p.follow.fail(m.now, retryMax)
	p.copy.outrun = true
}
