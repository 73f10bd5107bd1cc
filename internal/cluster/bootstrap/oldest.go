package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/feature"
)

// passOldestLevel keeps this node from serving beside a release that lacks feature.Oldest. In a cluster below that
// level it fails if such a node runs. Otherwise it raises the level, so that none can start again without an upgrade.
//
// The metadata cannot tell who runs, since nodes that were killed together stay registered as live. So they are asked.
func (m *Member) passOldestLevel(ctx context.Context) error {
	for {
		v := cluster.NewView(m.Meta().Cached())
		if v.Level() >= feature.Oldest {
			return nil
		}

		running, earlier := m.runningNodes(ctx)
		if err := checkEarlier(v, earlier); err != nil {
			return err
		}
		if v.Level() == 0 && len(earlier) == 0 {
			return nil // a new cluster gets its first level when all nodes have registered
		}

		// A majority runs, or there would be no quorum. If it has not responded, it may be old, and would have to exit.
		voters := m.Voters()
		silent := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool { return slices.Contains(running, id) })
		if 2*len(silent) < len(voters) && m.raiseToOldest(ctx, v) {
			return nil
		}

		if !clock.SleepUnless(m.clock, pollMax, ctx.Done()) {
			return ctx.Err()
		}
		if err := m.Err(); err != nil {
			return err
		}
		const reason = "a majority of the nodes must respond before the feature level can rise"
		m.reportWait(reason, reason)
	}
}

// runningNodes returns this node and those that respond. earlier is those among them that do not tell their level: they
// run 0.8.0 or an earlier release, and only their registration says which.
func (m *Member) runningNodes(ctx context.Context) (running, earlier []int32) {
	running = []int32{m.NodeID}
	own := *m.record.Load()

	for _, r := range m.askAll(ctx, request{}, callTimeout) {
		isMember := r.err == nil && r.conflict(own) == nil
		if !isMember && !errors.Is(r.err, peer.ErrLevel) {
			continue
		}

		running = append(running, r.node)
		if r.Level == 0 {
			earlier = append(earlier, r.node)
		}
	}
	return running, earlier
}

// checkEarlier returns an error if one of these nodes has registered a level below feature.Oldest.
func checkEarlier(v *cluster.View, earlier []int32) error {
	for _, id := range earlier {
		if n := v.Node(id); n != nil && n.LevelMax() < feature.Oldest {
			return fmt.Errorf("node %d allows only feature level %d, and this release needs %d: it runs a release "+
				"before %s, or its sekali.cluster.level.max is too low. This node's data is unchanged. Start its former "+
				"release again; then %s", id, n.LevelMax(), feature.Oldest, feature.OldestRelease, feature.UpgradeStep)
		}
	}
	return nil
}

// raiseToOldest reports whether it has raised the level. It has not if a node has registered since the view.
func (m *Member) raiseToOldest(ctx context.Context, v *cluster.View) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	conds, ops := v.RaiseToOldest(m.Roster())
	outcome, err := m.Meta().Txn(ctx, conds, ops)
	if err != nil || !outcome.Applied {
		return false
	}

	m.log.Info("raised the cluster's feature level; a release before "+feature.OldestRelease+" cannot run in it",
		"from", v.Level(), "to", feature.Oldest)
	return true
}
