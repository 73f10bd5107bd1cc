package cluster

import (
	"fmt"
	"time"
)

// HealSetting is how long a node is gone before its replicas are rebuilt on the others.
const HealSetting = "sekali.cluster.heal.after.ms"

const (
	rebuildPause = 200 * time.Millisecond // the least time between two plans
	usageAgeMax  = 5 * time.Second
	// lastNodeWait is the time that the last node gets to return after an outage of several, unless HealSetting is less.
	lastNodeWait = time.Minute
)

// Rebuild is the controller's plan for the replicas of nodes that are gone. It is immutable.
type Rebuild struct {
	Nodes    []int32       // that are down and have replicas
	Replicas int           // that they have
	Wait     time.Duration // until moves may begin
	Held     string        // why there are no Steps
	Steps    []RebuildStep
}

// Rebuild returns nil unless this node is the controller, HealSetting is set, and a node with replicas is down.
func (a *Agent) Rebuild() *Rebuild { return a.rebuild.Load() }

// Count divides the replicas by their state. r may be nil.
func (r *Rebuild) Count() (planned, moving, blocked int) {
	if r == nil {
		return 0, 0, 0
	}
	for _, s := range r.Steps {
		planned += one(!s.Begun && s.Blocked == "")
		moving += one(s.Begun)
	}
	return planned, moving, r.Replicas - planned - moving
}

// rebuilder decides when the replicas of a node are rebuilt. Every node times the absences on its own clock, so a new
// controller need not wait again, and one that has restarted can only be late.
type rebuilder struct {
	*Agent
	absent map[int32]absence
	outage time.Duration // when several nodes were last seen gone, or the view was outdated
	next   time.Duration // no plan is made before
}

// absence is since when a node is down. A node that registers is about to return, and begins a new one.
type absence struct {
	epoch int64
	since time.Duration
}

func (b *rebuilder) plan(v *View) []*change {
	now := b.now()
	b.observe(v, now)
	if now < b.next {
		return nil
	}
	b.next = now + rebuildPause

	r := b.assess(v, now)
	b.rebuild.Store(r)
	changes := b.markHealed(v, now)
	if r == nil || r.Wait > 0 {
		return changes
	}
	return append(changes, b.policy.beginRebuild(v, r.Steps)...)
}

// markHealed has the controller keep Member.Healed current. Below Level5, a node that has lost its vote might not start
// again by itself.
func (b *rebuilder) markHealed(v *View, now time.Duration) []*change {
	if v.Controller() != b.cfg.ID || v.Level() < Level5 {
		return nil
	}

	after, roster := b.cfg.HealAfter(), v.roster(b.cfg.Nodes)
	for _, m := range roster.Members {
		gone, down := b.absent[m.ID]
		if healed := down && after > 0 && now-gone.since >= after && v.Hosted(m.ID) == 0; healed != m.Healed {
			m.Healed = healed
			return []*change{v.put(RosterKey, roster.With(m).Op().Value, nodeKey(livePrefix, m.ID))}
		}
	}
	return nil
}

func (b *rebuilder) observe(v *View, now time.Duration) {
	for _, n := range v.nodes {
		if n.Live {
			delete(b.absent, n.ID)
		} else if b.absent[n.ID].epoch != n.Epoch {
			b.absent[n.ID] = absence{n.Epoch, now}
		}
	}
}

// assess returns the plan for the replicas of nodes that are gone, or why it is held. It returns nil if healing is off,
// there is nothing to rebuild, or this process is not the controller. Every node calls it, to time an outage.
func (b *rebuilder) assess(v *View, now time.Duration) *Rebuild {
	after := b.cfg.HealAfter()
	if after <= 0 {
		return nil
	}

	r := new(Rebuild)
	r.Nodes, r.Replicas = v.missing()
	if len(r.Nodes) > 1 || !b.Current() {
		b.outage = now
	}
	if r.Nodes == nil || v.Controller() != b.cfg.ID || v.Node(b.cfg.ID).Epoch != b.Epoch() {
		return nil
	}

	gone := r.Nodes[0]
	switch {
	case len(r.Nodes) > 1:
		r.Held = "several nodes are gone; start them, or run `sekali cluster remove` for those that are lost"
	case v.Vacating(gone): // its removal moves the replicas
		return nil
	case !b.Current():
		r.Held = ErrNoQuorum.Error()
	case v.Node(gone) == nil:
		r.Held = "the node has never joined; start it, or run `sekali cluster remove`"
	case !v.Verifies(): // without proofs, a leader's copy may be shorter than the missing one
		r.Held = fmt.Sprintf("it needs the feature level %d, and the cluster has %d", LevelVerified, v.Level())
	default:
		r.Wait = max(after-(now-b.absent[gone].since), min(after, lastNodeWait)-(now-b.outage), 0)
		if d, silent := b.survey.poll(v, now-usageAgeMax); silent != nil {
			r.Held = fmt.Sprintf("the nodes %v have not reported their free space yet", silent)
		} else {
			r.Steps = b.policy.planRebuild(v, gone, d)
		}
	}
	return r
}
