package cluster

import (
	"strings"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/localcluster"
	"sekali/internal/storage/store"
)

// TestTooOldToRoll needs a release before feature.OldestRelease.
func TestTooOldToRoll(t *testing.T) {
	u := startUpgrade(t, localcluster.Size)
	if u.oldLevel >= feature.Oldest {
		t.Skip("a cluster of this release can be upgraded one node at a time")
	}
	a, b, c := u.Nodes[0], u.Nodes[1], u.Nodes[2]

	u.step("a new node exits, and the release goes on with its directory", func() {
		u.kill(a)
		before := u.digests(a)
		u.exits(a, u.newer, feature.UpgradeStep)

		for name, digest := range u.digests(a) {
			if digest != before[name] && !strings.Contains(name, store.QuorumDir) {
				u.Errorf("the new node has changed %s", name)
			}
		}
		u.start(a, u.older)
		u.hasLevels(u.oldLevel, u.oldLevel, u.oldLevel, u.oldLevel)
	})

	u.step("two nodes are upgraded together, and the third cannot return without that", func() {
		ok(u.T, u.KillAll())
		ok(u.T, u.StartAs(a, u.newer))
		ok(u.T, u.StartAs(b, u.newer))
		u.flows()

		u.exits(c, u.older, cluster.ErrLevel.Error())
		u.start(c, u.newer)
		u.hasLevels(cluster.Level, cluster.Level, cluster.Level, cluster.Level)
	})

	u.step("every record once", u.finish)
}
