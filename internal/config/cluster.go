package config

import "strings"

// clustered reports whether the layers make a cluster node; for each setting, the last one that speaks decides.
func clustered(layers []Layer) bool {
	var nodes, peer string
	for _, l := range layers {
		if v, ok := l.Values["sekali.cluster.nodes"]; ok {
			nodes = v
		}
		if v, ok := l.Values["sekali.cluster.peer"]; ok {
			peer = v
		}
	}
	return strings.TrimSpace(nodes+peer) != ""
}

// NeedsCluster reports whether one of Kafka's settings has an effect on a cluster node and none on a single node.
func NeedsCluster(name string) bool {
	return name == "default.replication.factor" || name == "replica.lag.time.max.ms" ||
		name == "auto.leader.rebalance.enable" || name == "leader.imbalance.check.interval.seconds"
}
