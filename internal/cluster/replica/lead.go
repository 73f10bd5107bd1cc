package replica

import (
	"slices"

	"sekali/internal/cluster/peer"
)

// stepLeader commits what can be, acts on the leader's verdict and sends the followers what they lack.
func (m *Manager) stepLeader(p *partition) {
	t, log := p.lead, p.log
	at := log.Position()
	m.cfg.Receipts.Note(p.tp, log, at.Durable, true)

	if high := t.committable(at.Durable); high > at.High {
		log.Commit(t.shown.Epoch, high)
		at.High = log.Offsets().High
	}
	if !t.announced && at.High >= t.start { // R12
		t.announced = true
		m.report(p, Settled)
	}

	// All callers of Confirm that have come since the last round began share the next one.
	if n := len(t.confirms); n > 0 && t.confirms[n-1].until > t.round {
		t.round++
		m.count.confirmRounds.Add(1)
	}
	if t.appended {
		t.awaited, t.appended = at.End, false
	}

	joining := t.joiners()
	t.timers.Stall = m.pace.stall(m.now, m.cfg.Timers)
	t.full = m.full.nodes
	v := t.step(m.now, at)
	m.pace.note(m.now, v.flush)
	if t.joiners() < joining {
		m.touch(p) // the high watermark may have waited for one that has given up
	}

	m.obey(p, &v)
	if m.cfg.RackReads {
		m.showOffers(p)
	}

	if !t.exposed() {
		t.confirms.finish(t.confirmedRound(), nil)
	}
	t.starts.finish(t.storedStart(at.Start), nil)
	m.feedInPass(p, at)
}

func (l *leader) joiners() (n int) {
	for _, f := range l.followers {
		if f.joining {
			n++
		}
	}
	return n
}

func (m *Manager) obey(p *partition, v *verdict) {
	t := p.lead
	if t.shown.writable.Load() != v.writable {
		t.shown.writable.Store(v.writable)
	}
	m.noteFollowersFull(p)

	if v.hold != t.hold {
		t.hold = v.hold
		p.log.HoldCompaction(t.shown.Epoch, v.hold)
	}
	if t.shown.heldBy.Load() != v.heldBy {
		t.shown.heldBy.Store(v.heldBy)
	}

	if v.proposal != nil {
		m.cfg.Agent.ProposeISR(*v.proposal)
		m.count.expands.Add(int64(v.added))
	}
	for _, r := range v.removed {
		m.count.shrinks[r.cause].Add(1)
		if r.cause != unreachable {
			m.warn("follower leaves the ISR", p, "node", r.follower.node.id, "reason", r.cause.String())
		}
	}

	if v.flush > m.cfg.Timers.Stall || slices.ContainsFunc(v.removed, func(r removal) bool { return r.cause == stalled }) {
		m.cfg.Agent.SuspectDisks()
	}
	if v.slow {
		m.cfg.Agent.WriteHangs()
	}
	m.wakeAt(p, v.due)
}

// screen returns the partition and the follower of a request, or why it is rejected.
func (m *Manager) screen(from int32, tp TP, epoch int32, nodeEpoch int64) (*partition, *progress, peer.Reason) {
	p, key := m.partitions[tp], m.view.Partition(tp)
	switch {
	case key == nil:
		return nil, nil, peer.UnknownTopic
	case key.Leader != m.cfg.ID:
		return nil, nil, peer.NotLeader
	case key.LeaderEpoch != epoch:
		return nil, nil, peer.OtherEpoch
	case p == nil || p.lead == nil:
		return nil, nil, peer.Unavailable
	}

	f, why := p.lead.screen(from, epoch, nodeEpoch)
	return p, f, why
}

// onFollow takes a request that was sent under a revision of the metadata. It is not rejected before the view has
// reached that revision (R14), nor while the log that is to lead is being laid. No other entry waits for the view:
// each is bound to an epoch, and copying must go on while the metadata store is out of reach.
func (m *Manager) onFollow(k *link, req peer.Follow, revision int64) {
	delete(k.parked, req.TP)
	p, f, why := m.screen(k.id, req.TP, req.Epoch, req.NodeEpoch)
	switch {
	case f != nil:
		m.serve(k, p, f, req, revision)
	case revision > int64(m.view.Rev()) || why == peer.Unavailable:
		k.parked[req.TP] = parked{req, revision}
	default:
		k.reject(req.TP, req.Epoch, req.Session, why)
	}
}

// parked is a request that cannot be decided yet.
type parked struct {
	request  peer.Follow
	revision int64
}

func (m *Manager) unpark() {
	if !m.recheck {
		return
	}

	m.recheck = false
	for _, k := range m.links {
		if waiting := k.parked; len(waiting) > 0 {
			k.parked = map[TP]parked{}
			for _, w := range waiting {
				m.onFollow(k, w.request, w.revision)
			}
		}
	}
}

// serve runs the prefix test. Only a log that passes it gets a session (R1), and only if it can be continued densely
// (R13).
func (m *Manager) serve(k *link, p *partition, f *progress, req peer.Follow, revision int64) {
	m.closeSession(f)
	m.touch(p)

	prefix, err := checkPrefix(p.log, req)
	switch {
	case err != nil:
		k.reject(req.TP, req.Epoch, req.Session, peer.Unavailable)
	case p.lead.awaitsHistory(f, prefix.Diverged || req.LostTail):
		k.parked[req.TP] = parked{request: req, revision: revision}
	case prefix.Seed, req.End == 0 && p.key.Adds(k.id) && !p.key.InISR(k.id) && worthAnImage(p.log): // see seedAbove
		k.out.Seeds = append(k.out.Seeds, peer.Seed{TP: req.TP, Epoch: req.Epoch, Session: req.Session})
	case prefix.Diverged:
		k.out.Diverged = append(k.out.Diverged, peer.Diverged{
			TP: req.TP, Epoch: req.Epoch, Session: req.Session, LastEpoch: prefix.Epoch, End: prefix.End,
		})
	default:
		f.open(req.Session, req.NodeEpoch)
		f.feed = feed{link: k, next: req.End, credited: p.log.Offsets().End, high: unknown, start: unknown}
	}
}

func (m *Manager) closeSession(f *progress) {
	if f.session != 0 {
		f.feed.release(f.feed.next)
		f.feed = feed{}
		f.open(0, 0)
	}
}

func (m *Manager) onAck(k *link, a *peer.Ack) {
	k.heard = m.now
	if p := m.partitions[a.TP]; p != nil && p.lead != nil {
		if f := p.lead.acknowledged(k.id, a); f != nil {
			f.feed.release(f.acked)
			m.touch(p)
		}
	}
}

func (m *Manager) onConfirmed(k *link, c *peer.Confirmed) {
	if p := m.partitions[c.TP]; p != nil && p.lead != nil {
		p.lead.answered(k.id, c)
		m.touch(p)
	}
}

// onRefused ends a session, from whichever side: a leader rejects it, or a follower withdraws.
func (m *Manager) onRefused(k *link, r peer.Refused) {
	if w, ok := k.parked[r.TP]; ok && w.request.Epoch == r.Epoch && w.request.Session == r.Session {
		delete(k.parked, r.TP)
	}

	p := m.partitions[r.TP]
	switch {
	case p == nil:
		return
	case p.lead != nil:
		if f := p.lead.inSession(k.id, r.Epoch, r.Session); f != nil {
			f.strike(m.now)
			m.closeSession(f)
		}
	case p.follow.expects(k.id, r.Epoch, r.Session):
		p.follow.fail(m.now, retryMin)
	case p.fetch.expects(k.id, r.Session):
		m.interrupt(p, errRejected)
	}
	m.touch(p)
}
