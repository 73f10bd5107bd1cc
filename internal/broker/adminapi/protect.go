package adminapi

import (
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/protect"
)

// checkProtectionLevel rejects a new protection while a node may not know the setting, and so would delete the topic on
// request. The level never falls, so this check cannot go stale. v is nil on a single node.
func checkProtectionLevel(v *cluster.View, old, set map[string]string) *api.Refused {
	isNew := protect.Asked(set) && !protect.Asked(old)
	if !isNew || v == nil || v.Level() >= cluster.Level6 {
		return nil
	}
	return api.Refuse(kerr.InvalidConfig, fmt.Sprintf("The cluster's feature level is %d, and %s needs %d; upgrade "+
		"every node, and see sekali cluster status", v.Level(), protect.Setting, cluster.Level6))
}

// logProtection logs a change of a topic's own settings that sets or lifts its protection.
func logProtection(log *slog.Logger, topic string, old, set map[string]string) {
	switch was, is := protect.On(old), protect.On(set); {
	case is && !was:
		log.Info("a topic is protected from now on", "topic", topic)
	case was && !is:
		log.Warn("a topic's protection was lifted", "topic", topic)
	}
}
