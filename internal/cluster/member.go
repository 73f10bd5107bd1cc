package cluster

import (
	"fmt"
	"time"

	"sekali/meta"
)

const (
	// A fenced node pauses before it returns, twice as long each time, until it has stayed live for steadyAfter.
	returnPauseMin = 500 * time.Millisecond
	returnPauseMax = 30 * time.Second
	steadyAfter    = 2 * returnPauseMax

	// cutMax keeps a registration well below the size limit of a value.
	cutMax = 10_000
)

// member keeps its node registered and live, fences others, and demotes any node.
type member struct {
	*Agent
	record     nodeRecord
	registered bool // the view has shown this incarnation

	liveRev   meta.Rev // of the own live key; 0 while fenced
	liveSince time.Duration
	wasLive   bool
	pause     time.Duration
	returnAt  time.Duration
	probation probation
}

func newMember(a *Agent, cut []TP) *member {
	c := &a.cfg
	m := &member{Agent: a, record: nodeRecord{Directory: c.Directory, Incarnation: c.Incarnation,
		Listeners: c.Listeners, Peer: c.Peer, Rack: c.Rack, LevelMin: levelMin, LevelMax: AllowedLevel(c.LevelMax),
		Boot: c.Boot, GivesUp: c.Incarnation, ReportsIDs: c.Incarnation, ResumeMs: c.ResumeAfter.Milliseconds()}}
	m.record.continues = c.Continues
	for _, tp := range cut[:min(len(cut), cutMax)] {
		m.record.Cut = append(m.record.Cut, formatTP(tp))
	}
	return m
}

// plan takes the node's next step: it registers this start, takes an emptied node out of every ISR, and then follows
// liveness. It fails the agent if the feature level is too high, or if another process has registered with this id.
func (m *member) plan(v *View) []*change {
	id := m.cfg.ID
	n := v.Node(id)
	mine := n != nil && n.Incarnation == m.record.Incarnation
	switch {
	case v.CheckLevel() != nil:
		m.fail(v.CheckLevel())
		return nil
	case !mine && m.registered:
		m.fail(fmt.Errorf("%w (%d); give every node an id of its own", ErrSuperseded, id))
		return nil
	case !mine:
		return []*change{register(v, id, m.record, false)}
	}

	if n.record.Emptied && !m.registered {
		m.cfg.Log.Warn("this node last ran on another data directory; it leaves every ISR and copies its partitions again")
	}
	m.registered = true
	if n.record.Emptied {
		if changes := abandon(v, id); len(changes) > 0 {
			return changes
		}
		return []*change{register(v, id, m.record, true)}
	}

	if m.epoch.Swap(n.Epoch) != n.Epoch {
		m.wakeBeat.send()
	}
	return m.planLiveness(v, n)
}

// planLiveness returns the most urgent change of a live or drain key: this node's return or departure, the fence of a
// suspect, the start of its drain, the end of its demotion, and last a new demotion.
func (m *member) planLiveness(v *View, n *Node) []*change {
	metaLeader := NoNode
	if m.cfg.MetaLeader != nil {
		metaLeader = m.cfg.MetaLeader()
	}

	m.mu.Lock()
	now := m.now()
	d, stopping := m.detector, m.stopping
	d.observe(now, v)
	suspect := d.accused(now, v)
	fit := d.hearsMajority(now) && d.reachesMeta(now) && (m.wasLive || m.givingUp == 0)
	demotion := d.ownDemotion(now, v, n)
	if demotion == nil {
		demotion = d.demotion(now, v, metaLeader)
	}
	sound := d.unheard(now, v) == nil && d.flush.latest(now) <= d.timers.Stall && !m.Hung() && !d.late
	full := d.disk.full
	m.mu.Unlock()

	m.track(now, n, stopping)
	onProbation := n.Demoted != "" && n.Demoted != FullDisk
	recovered := m.probation.passed(now, onProbation, sound)
	if n.Demoted == FullDisk {
		recovered = !full
	}

	switch {
	case !n.Live && stopping == running && fit && now >= m.returnAt:
		return []*change{unfence(v, n)}
	case !n.Live:
		return nil
	case stopping == leaving:
		return fence(v, n.ID, n.ID)
	case suspect != NoNode:
		return fence(v, n.ID, suspect)
	case stopping == draining && !n.Draining:
		return []*change{drain(v, n)}
	case recovered && stopping == running:
		return []*change{unfence(v, n)}
	}
	return demotion
}

// track reacts to a change of the node's own live key: it logs it, makes the node ready when it is first live, and
// after a fence sets the time at which it may return.
func (m *member) track(now time.Duration, n *Node, stopping stage) {
	if n.liveRev == m.liveRev {
		return
	}

	m.liveRev = n.liveRev
	switch {
	case n.Live:
		m.liveSince = now
		if n.Demoted != "" {
			m.cfg.Log.Warn("this node is demoted; it leads only what no other node can", "reason", string(n.Demoted))
		} else {
			m.cfg.Log.Info("this node is live in the cluster", "node", n.ID, "node_epoch", n.Epoch)
		}

		if !m.wasLive {
			m.wasLive = true
			m.current.Store(true)
			close(m.ready)
		}
	case stopping != leaving:
		if now-m.liveSince >= steadyAfter {
			m.pause = 0
		}
		m.pause = min(max(2*m.pause, returnPauseMin), returnPauseMax)
		m.returnAt = now + m.pause
		m.counters.fenced.Add(1)
		m.cfg.Log.Warn("this node was fenced; it returns when it hears a majority of the nodes", "pause", m.pause)
	}
}
