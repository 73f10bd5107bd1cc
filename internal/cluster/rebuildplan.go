package cluster

import (
	"cmp"
	"slices"

	"sekali/internal/cluster/balance"
	"sekali/meta"
)

// Why a replica is not rebuilt.
const (
	blockedOffline = "it has no leader, so the missing copy may be the last or the longest"
	blockedUnclean = "an election went without the missing copy, which may have records that the others lack"
	blockedDamage  = "it is damaged, and the missing copy may be intact"
	blockedNodes   = "every running node has a replica already"
	blockedSpace   = "the other nodes are cordoned or leaving, or lack disk space"
	blockedFull    = "the disk of its new replica is full, and no other node can take it"
)

// RebuildStep is what becomes of one replica of a node that is gone.
type RebuildStep struct {
	Move           // without To if it is blocked
	Bytes   int64  // of one copy
	Begun   bool   // the move is under way
	Blocked string // why it cannot go on
}

// missing returns the nodes that are down and have replicas, ascending, and how many replicas that is.
func (v *View) missing() (ids []int32, replicas int) {
	for p := range v.Partitions() {
		for _, id := range p.Replicas {
			if !v.Live(id) {
				ids = including(ids, id)
				replicas++
			}
		}
	}
	slices.Sort(ids)
	return ids, replicas
}

// needsMissing says why a unit may depend on a copy that is down (R23), or nothing.
func (u unit) needsMissing() string {
	for _, p := range u {
		switch {
		case p.Leader == NoNode || p.Ahead() != NoNode:
			return blockedOffline
		case p.Recovering:
			return blockedUnclean
		case slices.Contains(p.Damaged, p.Leader),
			slices.ContainsFunc(p.Losses(), func(l Loss) bool { return !l.Accepted }):
			return blockedDamage
		}
	}
	return ""
}

// Missing returns the replicas that a reassignment is removing only because their nodes were gone. They stay listed
// when it gets another target.
func (p *Partition) Missing() []int32 { return among(p.record.Missing, p.Removing) }

// keepsMissing reports whether a rebuild must not end, because a copy that it would drop may be needed after all
// (R23). An operator gives that copy up by removing its node.
func (e *edit) keepsMissing() bool {
	return slices.ContainsFunc(among(e.Missing, e.Removing), func(id int32) bool {
		why := unit{e.p}.needsMissing()
		givenUp := e.v.Vacating(id) && !e.v.Live(id)
		overwritten := why == blockedUnclean && e.p.InISR(id)
		return why != "" && !givenUp && !overwritten
	})
}

// planRebuild returns a step for each replica of a node, the most urgent first: internal topics, and then those with
// the fewest live copies in sync. It depends on its arguments alone, so any controller continues another's work.
func (y policy) planRebuild(v *View, gone int32, d disks) (steps []RebuildStep) {
	l := newLayout(v, slices.DeleteFunc(y.members(v), v.down))
	rows := slices.Clone(l.rows)
	inSync := func(r *row) int { return len(r.unit[0].ISR) - one(r.unit[0].InISR(gone)) }
	slices.SortStableFunc(rows, func(a, b *row) int {
		return cmp.Or(one(b.topic.Internal)-one(a.topic.Internal), inSync(a)-inSync(b))
	})

	// The node's replica is to move unless the unit may need it, and so is a new one that is stuck on a full disk.
	units := make([]*balance.Unit, len(rows))
	for i, r := range rows {
		units[i] = d.unit(r)
		if p := r.unit[0]; p.HasReplica(gone) && r.unit.needsMissing() == "" {
			stuck := slices.DeleteFunc(without(p.Adding, p.ISR), func(id int32) bool { return !d[id].full })
			units[i].Leaving = among(r.replicas, append(stuck, gone))
		}
	}
	balance.New(d.nodes(l), units).Replace()

	for i, r := range rows {
		to, blocked := units[i].Replicas, cmp.Or(r.unit.needsMissing(), l.unplaced(units[i], gone))
		if blocked != "" {
			to = nil
		}
		for _, p := range r.unit {
			if !p.HasReplica(gone) {
				continue
			}
			m := Move{r.topic.Name, r.topic.Internal, p.TP, p.Replicas, to, len(r.unit) > 1}
			if p.Reassigning() {
				m.From = p.Origin
			}
			steps = append(steps, RebuildStep{m, d.size(p), slices.Equal(to, p.Target()), blocked})
		}
	}
	return steps
}

// unplaced says why the planner has left a replica where it cannot stay, or nothing.
func (l *layout) unplaced(u *balance.Unit, gone int32) string {
	switch left := among(u.Replicas, u.Leaving); {
	case len(left) == 0:
		return ""
	case !slices.Contains(left, gone):
		return blockedFull
	case without(l.nodes, u.Replicas) == nil:
		return blockedNodes
	}
	return blockedSpace
}

// beginRebuild begins the next moves of a plan. They are ordinary reassignments, which drop the old replica only when
// the new one is in sync. None is written if any node has come or gone since the view.
func (y policy) beginRebuild(v *View, steps []RebuildStep) (changes []*change) {
	free := vacateMoves
	for _, s := range steps {
		free -= one(s.Begun)
	}

	var sameNodes []meta.Cond
	for _, id := range y.members(v) {
		sameNodes = append(sameNodes, v.unchanged(nodeKey(livePrefix, id)))
	}

	// The first step of a unit moves all its partitions, and a transaction that writes a key twice is invalid.
	moved := map[TP]bool{}
	for _, s := range steps {
		t := v.TopicByID(s.TP.Topic)
		u := t.unit(s.TP.Partition)
		if free <= 0 || s.Begun || s.Blocked != "" || moved[u[0].TP] {
			continue
		}

		set := y.settingsOf(v, t.settings)
		c, _ := v.decide(s.TP, func(v *View, p *Partition) (*change, error) { return retarget(v, p, s.To, set, true) })
		if c == nil { // a later view may allow it
			continue
		}

		c.conds = append(c.conds, sameNodes...)
		c.events |= rebuilding
		changes = append(changes, c)
		moved[u[0].TP] = true
		free -= len(u)
	}
	return changes
}
