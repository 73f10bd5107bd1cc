package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/meta"
)

func TestOneNodeHoldsTheFeatureLevel(t *testing.T) {
	onRealClock(t, "the admin port is always a socket")
	hold := "2"
	c := startTrio(t, func(c *Config) {
		watched(c)
		if c.Version = "1.2.3"; c.Cluster.NodeID == 3 {
			withSettings(t, "sekali.cluster.level.max", hold)(c)
		}
	})
	n := c.node(1)
	marked := func() bool {
		features, err := n.store.Features()
		return err == nil && slices.Contains(features, feature.ClusterLevel3)
	}
	awaitPage(n, "/metrics", "sekali_cluster_level 2", fmt.Sprint("sekali_cluster_node_level_max ", cluster.Level),
		`sekali_build_info{version="1.2.3"} 1`)
	c.create("t", 1, 1, 2, 3)
	c.awaitISR("t", 3)
	c.node(3).page("nodes").has("feature level 2", "1.2.3", "node 3 keeps the feature level at 2")
	if marked() {
		t.Error("the directory rejects the older release while the level is held")
	}
	hold = "0"
	c.kill(3)
	c.start(3)
	awaitPage(n, "/metrics", fmt.Sprint("sekali_cluster_level ", cluster.Level))
	eventually(t, "the level among the features", marked)
}

func TestProgramBelowTheLevelOpensNoLog(t *testing.T) {
	inBubble(t, testProgramBelowTheLevelOpensNoLog)
}

func testProgramBelowTheLevelOpensNoLog(t *testing.T) {
	c := newTrio(t, nil)
	raise := meta.Op{Key: "level", Value: fmt.Appendf(nil, `{"level":%d}`, cluster.Level+1)}
	if _, err := c.meta.Txn(t.Context(), nil, []meta.Op{raise}); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), c.config(1, newMetaGate(c.meta))); !errors.Is(err, cluster.ErrLevel) {
		t.Fatalf("the start ends with %v", err)
	}
	if names, err := c.disks[1].ReadDir("/data"); err != nil || slices.Contains(names, store.FormatFile) {
		t.Errorf("the store was opened: %q, %v", names, err)
	}
}
