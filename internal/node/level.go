package node

import (
	"context"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/store"
)

// checkLevel keeps a program that is too old for its cluster from opening the store, which acts on the metadata.
func (n *Node) checkLevel(ctx context.Context) error {
	state, rev, err := n.cfg.Meta.Snapshot(ctx)
	if err != nil {
		return err
	}
	return cluster.NewView(state, rev).CheckLevel()
}

// markLevel waits for cluster.LevelVerified and then lists it among the directory's features. A program without that
// level thus rejects the directory before it starts etcd or opens a log.
func (n *Node) markLevel() {
	for changed := n.member.changed.next(); n.View().Level() < cluster.LevelVerified; changed = n.member.changed.next() {
		select {
		case <-changed:
		case <-n.draining:
			return
		}
	}
	for pause := reloadFirst; ; pause = min(2*pause, reloadMax) {
		err := n.store.UseFeature(store.FeatureClusterLevel3)
		if err == nil {
			return
		}
		n.log.Warn("the cluster's feature level could not be noted in the data directory", "err", err, "retry_in", pause)
		if !clock.SleepUnless(n.clk, pause, n.draining) {
			return
		}
	}
}
