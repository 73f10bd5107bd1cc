package cluster

import (
	"slices"

	"sekali/meta"
)

// register begins a new node epoch, fenced (T1). A node that comes with another directory stays marked as emptied over
// any number of starts; only cleared, once it has left every ISR, takes the mark away.
func register(v *View, id int32, r nodeRecord, cleared bool) *change {
	if old := v.Node(id); old != nil {
		r.Unknown = old.record.Unknown
		r.Emptied = !cleared && (old.record.Emptied || old.Directory != r.Directory)
		stillUnproven := old.record.Rebooted && v.lacksProof(id)
		r.Rebooted = r.Boot != "" && (r.Boot != old.record.Boot || stillUnproven)
		if r.continues == old.Incarnation && old.Directory == r.Directory && v.Verifies() {
			r.Lineage = old.Lineage
		}
	}

	c := v.put(nodeKey(nodePrefix, id), encode(&r), levelKey)
	c.ops = append(c.ops, meta.Op{Key: nodeKey(livePrefix, id)}, meta.Op{Key: nodeKey(drainPrefix, id)})
	return c
}

// abandon gives up every copy of an emptied node that an ISR lists (T2).
func abandon(v *View, id int32) []*change {
	var changes []*change
	for p := range v.Partitions() {
		if !p.InISR(id) {
			continue
		}
		if c, err := giveUp(v, p, id, true); err == nil {
			c.conds = append(c.conds, v.unchanged(nodeKey(nodePrefix, id)))
			changes = append(changes, c)
		}
	}
	return changes
}

// unfence makes a node live under its present epoch (T3), or ends its demotion.
func unfence(v *View, n *Node) *change {
	return v.put(nodeKey(livePrefix, n.ID), encode(epochRecord{NodeEpoch: n.Epoch}), nodeKey(nodePrefix, n.ID))
}

// drain says that a node is about to stop.
func drain(v *View, n *Node) *change {
	return v.put(nodeKey(drainPrefix, n.ID), encode(epochRecord{NodeEpoch: n.Epoch}), nodeKey(nodePrefix, n.ID))
}

// fence ends a node's liveness (T9).
func fence(v *View, accuser, suspect int32) []*change {
	c := v.put(nodeKey(livePrefix, suspect), nil, nodeKey(livePrefix, accuser))
	if accuser != suspect {
		c.events = fenced
	}
	return withElections(v, c, suspect)
}

// demote marks a live node (T10), provided that the live key of another one is unchanged.
func demote(v *View, other int32, n *Node, why Demotion) []*change {
	c := v.put(nodeKey(livePrefix, n.ID), encode(epochRecord{n.Epoch, why}), nodeKey(livePrefix, other))
	c.events = demoted
	return withElections(v, c, n.ID)
}

// withElections adds to a change that ends a node's terms the elections that fit into its transaction, which saves a
// failover one round trip and the wait for a new controller. They share its conditions, so none happens without it.
func withElections(v *View, c *change, suspect int32) []*change {
	// The elections are decided on a copy of the view in which the node is down already.
	after := *v
	after.nodes = slices.Clone(v.nodes)
	for i, n := range after.nodes {
		if n.ID == suspect {
			down := *n
			down.Live, down.liveRev = false, 0
			after.nodes[i] = &down
		}
	}

	changes := []*change{c}
	for p := range v.Partitions() {
		if p.Leader != suspect {
			continue
		}
		if len(changes) == opsMax {
			break
		}
		if election := reconcile(&after, p, p.Floor, false); election != nil {
			election.conds = append(election.conds, c.conds...)
			changes = append(changes, election)
		}
	}
	return changes
}

// raiseLevel returns nil unless all nodes support a higher feature level than the present one.
func raiseLevel(v *View, nodes int) *change {
	if v.Level() >= Level {
		return nil
	}

	next := v.level
	next.Level = Level
	keys := []string{RosterKey}
	for _, id := range v.roster(nodes).IDs() {
		n := v.Node(id)
		if n == nil {
			return nil
		}
		next.Level = min(next.Level, n.record.LevelMax)
		keys = append(keys, nodeKey(nodePrefix, id))
	}

	if next.Level <= v.Level() || v.invalid[levelKey] != nil {
		return nil
	}
	return v.put(levelKey, encode(&next), keys...)
}
