package replica

import (
	"errors"
	"maps"
	"sync/atomic"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/segment"
)

// The pauses between the attempts to resign, or to replace a copy.
const (
	troubleMin = time.Second
	troubleMax = 16 * time.Second
)

// partition is one hosted replica. It has at most one of lead, follow and fetch.
type partition struct {
	tp      TP
	place   store.TP
	key     *cluster.Partition
	log     *plog.Log     // nil: the store has none
	changes atomic.Uint32 // plog.Changes that the manager has yet to see

	lead   *term
	follow *follower
	fetch  *fetch
	led    int32 // the highest epoch that it has led, with any log; -1: none
	reopening

	reached map[int32]int64 // by node: how far its copy went while it was in sync; only for Lags

	leftToISR *int32 // the leader epoch in which it resigned because it does not continue its tier

	busy      bool // a truncation, a giving up or a replacement is under way: nothing may change
	storing   bool // a new log start
	resigning bool
	suspended bool // it has stopped leading the key's epoch because the view was outdated
	followed  bool // its log has passed a prefix test since the start
	undecided bool // its log is closed with segment.ErrUndecided
	troubled  bool // something is to be tried again at the deadline
	resign    backoff
	unable    backoff        // between resignations in different epochs
	lastWhy   cluster.Reason // of the latest attempt
	copy      copyState
	ids       idReport

	touched, expired, dropped bool
	due                       time.Duration
}

// observe takes the step to a view.
func (m *Manager) observe(v *cluster.View) {
	old, epoch := m.view, m.cfg.Agent.Epoch()
	if n := v.Node(m.cfg.ID); n == nil || n.Epoch != epoch {
		epoch = 0
	}
	if v == old && epoch == m.nodeEpoch {
		return
	}

	m.view, m.recheck = v, true
	for _, k := range m.links {
		if k.observe(v) {
			for _, p := range m.partitions {
				m.touch(p)
			}
		}
	}
	if m.self.observe(v) { // a node that is fenced or stopping serves no consumers
		for _, p := range m.partitions {
			if p.follow != nil {
				m.touch(p)
			}
		}
	}

	changed := v.Diff(old)
	// Every partition's role depends on these two, so all are assigned again.
	if epoch != m.nodeEpoch || v.Verifies() != old.Verifies() {
		m.nodeEpoch = epoch
		changed = append(changed, v.Diff(nil)...)
	}
	for _, tp := range changed {
		m.assign(tp)
	}
}

// assign brings a partition in line with the view and the store.
func (m *Manager) assign(tp TP) {
	p, key := m.partitions[tp], m.view.Partition(tp)
	switch {
	case p != nil && p.busy, m.stopped():
		return
	case key == nil || !key.HasReplica(m.cfg.ID):
		if p != nil {
			m.drop(p)
		}
		m.cfg.Receipts.Forget(tp)
		return
	case p == nil:
		place := store.TP{Topic: m.view.TopicByID(tp.Topic).Name, ID: tp.Topic, Partition: tp.Partition}
		p = &partition{tp: tp, place: place, led: -1, due: never, copy: copyState{diverged: nowhere}}
		m.partitions[tp] = p
	}

	p.noteReached(key)
	if p.key != nil && p.key.LeaderEpoch != key.LeaderEpoch {
		p.resign, p.suspended = backoff{}, false
	}
	p.key = key
	p.troubled = false
	m.recheck = true

	log, err := m.cfg.Store.Partition(p.place)
	m.attach(p, log)
	p.undecided = errors.Is(err, segment.ErrUndecided)
	if log != nil {
		err = log.Err()
	}

	m.touch(p)

	// The first reason against a role decides. Only a usable, open copy on a registered node leads or follows.
	switch {
	case !m.tendCopy(p, err):
		m.endRole(p)
	case p.short && m.view.Verifies():
		m.endRole(p)
		m.disprove(p)
	case m.nodeEpoch == 0 || key.Leader == cluster.NoNode:
		m.endRole(p)
	case err != nil:
		m.endRole(p)
		if key.Leader == m.cfg.ID && (errors.Is(err, plog.ErrOffline) || errors.As(err, new(*store.OfflineError))) {
			m.resignFrom(p, cluster.Unable, err.Error())
		}
	case key.Leader == m.cfg.ID && m.outdated && len(key.Replicas) > 1:
		m.suspend(p)
	case key.Leader == m.cfg.ID:
		m.lead(p)
	default:
		m.follow(p)
	}

	if p.lead != nil || p.follow != nil {
		m.reportIDs(p)
	}
}

// mayLead reports whether a log may begin to lead the epoch of the key (R4). A node that has restarted has another node
// epoch, and a log that was opened anew finds the epoch spent.
func (p *partition) mayLead(nodeEpoch int64) bool {
	return p.key.LeaderNodeEpoch == nodeEpoch && p.key.LeaderEpoch > p.led
}

// lead begins a term for the key's leader epoch, unless one runs or the copy may not lead. It then gives the term the
// present key.
func (m *Manager) lead(p *partition) {
	epoch := p.key.LeaderEpoch
	if p.lead == nil || p.lead.shown.Epoch != epoch {
		m.endRole(p)
		if !p.mayLead(m.nodeEpoch) {
			m.askForEpoch(p)
			return
		}
		if !m.continuesTier(p) {
			return
		}

		at := p.log.Position()
		start, err := p.log.Lead(epoch)
		if err != nil {
			m.resignFrom(p, cluster.Unable, err.Error())
			return
		}

		p.led = epoch
		p.copy.released, p.copy.diverged = false, nowhere
		m.unkept.Delete(p.tp)
		p.lead = newTerm(m.cfg.ID, &Leader{Log: p.log, Epoch: epoch, Start: start}, m.cfg.Timers)
		p.lead.beginHistory(p, at)
		m.count.leaders.Add(1)
		m.report(p, Gained)
		defer m.stepLeader(p) // at once: it must be judged writable, and compaction held, before anybody sees it
	}

	p.lead.verifies = m.view.Verifies()
	for _, f := range p.lead.update(p.key, m.now, func(id int32) *peerState { return &m.link(id).peerState }) {
		m.closeSession(f)
	}
}

func (m *Manager) follow(p *partition) {
	leader, epoch := p.key.Leader, p.key.LeaderEpoch
	if p.follow.follows(leader, epoch) {
		return
	}

	m.endRole(p)
	p.follow = &follower{leader: leader, epoch: epoch, unverified: p.key.Recovering}
	m.count.followers.Add(1)
	if err := p.log.Follow(epoch); err != nil {
		m.haltFollower(p, err)
		m.log.Error("replica cannot follow its leader", "partition", p.place.String(), "error", err)
	}
}

// endRole leaves a partition without a role. Its waiters fail, and it acknowledges nothing more.
func (m *Manager) endRole(p *partition) {
	if p.lead == nil && p.follow == nil {
		return
	}

	p.log.Resign()
	if t := p.lead; t != nil {
		for _, f := range t.followers {
			m.closeSession(f)
		}
		m.report(p, Lost)
		m.count.leaders.Add(-1)
		p.lead = nil
		t.depose()
		return
	}

	if p.follow.follows(p.key.Leader, p.key.LeaderEpoch) {
		m.withdraw(p)
	}
	m.count.followers.Add(-1)
	m.halts.Delete(p.tp)
	p.follow = nil
}

func (m *Manager) drop(p *partition) {
	m.attach(p, nil)
	m.cancelImages(p)
	p.dropped = true
	m.unkept.Delete(p.tp)
	delete(m.partitions, p.tp)
}

// attach makes a log, or none, the partition's. No role passes from one log to the next.
func (m *Manager) attach(p *partition, log *plog.Log) {
	if log == p.log {
		return
	}

	m.endRole(p)
	p.noteLength(log)
	if p.log != nil {
		p.log.Watch(nil)
	}
	p.log = log
	p.copy.outrun, p.copy.corrupt = false, false
	p.copy.diverged = nowhere
	if log == nil {
		return
	}

	if !m.cfg.Receipts.Misses(p.tp, log) { // a comparison can prove it before it has had a role
		m.cfg.Receipts.Note(p.tp, log, log.Durable(), false)
	} else if p.key.InISR(m.cfg.ID) {
		m.warn("copy has lost what it had flushed; unless it was restored, check the disk", p)
	}

	log.Watch(func(c plog.Change) {
		// Changes gather in p.changes, and only the first since the last notice puts the partition on the list.
		if p.changes.Or(uint32(c)) == 0 {
			m.mu.Lock()
			m.noticed = append(m.noticed, p)
			m.mu.Unlock()
			m.wake.send()
		}
	})
}

// notice takes up what a log has reported.
func (m *Manager) notice(p *partition) {
	c := plog.Change(p.changes.Swap(0))
	if p.dropped {
		return
	}

	m.touch(p)
	if c&(plog.Damaged|plog.Down) != 0 {
		m.assign(p.tp)
	}
	if t := p.lead; t != nil {
		t.appended = t.appended || c&plog.Appended != 0
	}
	if c&plog.Full != 0 {
		m.cfg.Agent.WriteRejected()
	}
}

// resignFrom asks for another leader (T8), or marks a follower as damaged, unless that was tried a moment ago. The
// partition keeps its role until the view changes.
func (m *Manager) resignFrom(p *partition, why cluster.Reason, because string) {
	if (why == cluster.Reopened || why == cluster.Resume) && p.lastWhy != why {
		p.resign.until = 0 // it needs no other candidate, and nothing is served meanwhile
	}
	if p.resigning || !m.mayRetry(p, &p.resign) {
		return
	}
	if why == cluster.Unable && m.circling(p) {
		return
	}

	epoch := p.key.LeaderEpoch
	leads := p.key.Leader == m.cfg.ID && why != cluster.Resume

	if leads && p.resign.pause == 0 {
		m.log.Warn("leader resigns", "partition", p.place.String(), "epoch", epoch, "reason", because)
	}

	p.resigning, p.lastWhy = true, why
	m.cfg.Agent.Resign(p.tp, epoch, why, func(err error) {
		m.call(func() {
			p.resigning = false
			if err == nil && leads {
				m.count.resignations.Add(1)
			}
			if p.key.LeaderEpoch == epoch {
				p.resign.fail(m.now, troubleMin, troubleMax)
			}
			m.assign(p.tp)
		})
	})
}

// mayRetry reports whether a pause is over. If not, the partition is assigned again when it is.
func (m *Manager) mayRetry(p *partition, b *backoff) bool {
	if m.now >= b.until {
		return true
	}
	p.troubled = true
	m.wakeAt(p, b.until)
	return false
}

func (m *Manager) report(p *partition, kind EventKind) {
	l := p.lead.shown
	m.events = append(m.events, Event{Kind: kind, TP: p.tp, Topic: p.place.Topic, Epoch: l.Epoch, Log: l.Log})
	m.reshuffled = m.reshuffled || kind != Settled
}

// publish shows the changes of leadership in this pass, and then reports them.
func (m *Manager) publish() {
	if m.reshuffled {
		leaders := map[TP]*Leader{}
		maps.Copy(leaders, *m.leaders.Load())
		for _, e := range m.events {
			if p := m.partitions[e.TP]; p != nil && p.lead != nil {
				leaders[e.TP] = p.lead.shown
			} else {
				delete(leaders, e.TP)
			}
		}
		m.leaders.Store(&leaders)
	}

	if len(m.events) > 0 && m.cfg.Leadership != nil {
		m.cfg.Leadership(m.events)
	}
	m.events, m.reshuffled = nil, false
}
