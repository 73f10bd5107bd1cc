package node

import (
	"context"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const (
	// A tombstone is removed at the second look, so it also serves a node that comes back in a slightly earlier state.
	tombstonesEvery  = time.Minute
	tombstonesAtOnce = 500
)

// dropped is the store's evidence for a deletion. A node that sees the very write that takes its replica needs no
// tombstone, which a controller of an earlier version does not leave.
func (m *member) dropped(tp store.TP) bool {
	before, v := m.view.Load(), m.next.Load()
	key := keyOf(tp)
	if v.Dropped(m.NodeID, key) {
		return true
	}

	sawRemoval := before != nil && v.Rev() == before.Rev()+1 && before.Hosts(m.NodeID, key) && v.Removed(m.NodeID, key)
	return sawRemoval && !before.Partition(key).MayHoldOverridden(m.NodeID)
}

// releaseTombstones removes, until Drain, the tombstones that have done their work.
func (n *Node) releaseTombstones(c store.Config) {
	for seen := n.View().Rev(); clock.SleepUnless(n.clk, tombstonesEvery, n.draining); seen = n.View().Rev() {
		for some := range slices.Chunk(n.spentTombstones(c, seen), tombstonesAtOnce) {
			ops := make([]meta.Op, len(some))
			for i, cond := range some {
				ops[i].Key = cond.Key
			}
			if _, err := n.cfg.Meta.Txn(context.Background(), some, ops); err != nil {
				break // until the next look
			}
		}
	}
}

// spentTombstones are those up to a revision whose copies are durably gone from this node, or whose node is.
func (n *Node) spentTombstones(c store.Config, upTo meta.Rev) (spent []meta.Cond) {
	v, self := n.View(), n.member.NodeID
	all := v.Tombstones()
	if len(all) == 0 {
		return nil
	}

	ledger, err := store.ReadReplicas(c.FS, c.Dir)
	if err != nil {
		return nil
	}
	held := map[cluster.TP]bool{}
	for r := range ledger.Copies {
		held[cluster.TP{Topic: r.ID, Partition: r.Partition}] = true
		held[cluster.TP{Topic: r.ID, Partition: cluster.AllPartitions}] = true
	}

	for _, t := range all {
		if t.Rev > upTo {
			continue
		}

		copyGone := t.Node == self && !held[t.TP]
		nodeGone := v.Node(t.Node) == nil && v.Controller() == self
		if copyGone || nodeGone {
			spent = append(spent, t.Cond)
		}
	}
	return spent
}

func (n *Node) metadataFindings() []status.Finding {
	if m := n.member; m != nil && m.Findings != nil {
		return m.Findings()
	}
	return nil
}
