package node

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/feature"
)

// checkLevel keeps a program that is too old for its cluster from opening the store, which acts on the metadata.
func (n *Node) checkLevel(ctx context.Context) error {
	state, rev, err := n.cfg.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}
	return cluster.NewView(state, rev).CheckLevel()
}

// markLevel lists the levels that the cluster reaches among the directory's features. A program without such a level
// thus rejects the directory before it starts etcd or opens a log.
func (n *Node) markLevel() {
	for _, f := range feature.All {
		if f.Kind == feature.OfNode && f.Level > 0 {
			n.markAt(f.Level, f.Name)
		}
	}
}

// markAt waits for a level and lists its feature, unless the node stops first.
func (n *Node) markAt(level int, name string) {
	for changed := n.member.changed.next(); n.View().Level() < level; changed = n.member.changed.next() {
		select {
		case <-changed:
		case <-n.draining:
			return
		}
	}

	for pause := reloadFirst; ; pause = min(2*pause, reloadMax) {
		err := n.store.UseFeature(name)
		if err == nil {
			return
		}

		n.log.Warn("the cluster's feature level could not be noted in the data directory", "err", err, "retry_in", pause)
		if !clock.SleepUnless(n.clk, pause, n.draining) {
			return
		}
	}
}
