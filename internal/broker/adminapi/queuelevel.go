package adminapi

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/share"
)

// atLevel6 reports whether every node knows share.Level6Settings. v is nil on a single node.
func atLevel6(v *cluster.View) bool { return v == nil || v.Level() >= cluster.Level6 }

// checkQueueLevel rejects a setting of a queue while the queue's coordinator may be a node that would ignore it.
func checkQueueLevel(v *cluster.View, old, set map[string]string) error {
	if atLevel6(v) {
		return nil
	}

	for _, name := range share.Level6Settings {
		if set[name] != "" && set[name] != old[name] {
			return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("The cluster's feature level is %d, and %s needs %d; "+
				"upgrade every node, and see sekali cluster status", v.Level(), name, cluster.Level6))
		}
	}
	return nil
}
