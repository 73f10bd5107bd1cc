package node

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/status"
	"sekali/meta"
	"sekali/store"
)

const (
	// A tombstone is removed at the second look, so it also serves a node that comes back in a slightly earlier state.
	tombstonesEvery  = time.Minute
	tombstonesAtOnce = 500

	straysEvery = 2 * time.Second
	straysMax   = 100 // that are reported
)

// dropped is the store's evidence for a deletion. A node that sees the very write that takes its replica needs no
// tombstone, which a controller of an earlier version does not leave.
func (m *member) dropped(tp store.TP) bool {
	before, v, key := m.view.Load(), m.next.Load(), keyOf(tp)
	return v.Dropped(m.NodeID, key) ||
		before != nil && v.Rev() == before.Rev()+1 && before.Hosts(m.NodeID, key) && v.Removed(m.NodeID, key)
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
		if t.Rev <= upTo && (t.Node == self && !held[t.TP] || v.Node(t.Node) == nil && v.Controller() == self) {
			spent = append(spent, t.Cond)
		}
	}
	return spent
}

// strays reports the directories that were kept for lack of evidence, for as long as they are in the data directory.
type strays struct {
	findings atomic.Pointer[[]status.Finding]
	stale    atomic.Bool // the directory is to be listed again
}

func (s *strays) list(c store.Config) {
	names, err := c.FS.ReadDir(c.Dir)
	var all []status.Finding
	for _, name := range names {
		if dot := strings.LastIndexByte(name, '.'); dot > 0 && strings.HasSuffix(name, "-stray") && len(all) < straysMax {
			all = append(all, status.Finding{Kind: "stray", Partition: name[:dot],
				Text: path.Join(c.Dir, name) + " holds records that the cluster does not know of",
				Help: "they may be the only copy: read them with `sekali dump`, then move the directory elsewhere"})
		}
	}
	if err != nil || len(all) > 0 {
		s.stale.Store(true)
	}
	if err == nil {
		s.findings.Store(&all)
	}
}

// tendDeletions starts the loops of this file.
func (n *Node) tendDeletions(c store.Config) {
	s := &n.member.strays
	s.list(c)
	n.tickers.Go(func() { n.releaseTombstones(c) })
	n.tickers.Go(func() {
		for clock.SleepUnless(n.clk, straysEvery, n.draining) {
			if s.stale.Swap(false) {
				s.list(c)
			}
		}
	})
}

func (n *Node) metadataFindings() (all []status.Finding) {
	m := n.member
	if m == nil {
		return nil
	}
	if m.Findings != nil {
		all = m.Findings()
	}
	if kept := m.strays.findings.Load(); kept != nil {
		all = append(all, *kept...)
	}
	return all
}
