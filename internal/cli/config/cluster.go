package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sekali/internal/broker/settings"
	"sekali/internal/storage/store"
)

const (
	factorSetting  = "default.replication.factor"
	minISRSetting  = "min.insync.replicas"
	uncleanSetting = "unclean.leader.election.enable"
)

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

// ClusterSetting is one of Kafka's settings that has an effect on a cluster node and none on a single node.
type ClusterSetting struct{ Name, Default, Doc string }

// ClusterSettings lists them by name, with their defaults on three nodes or more.
func ClusterSettings() []ClusterSetting {
	return []ClusterSetting{
		{"auto.leader.rebalance.enable", "true", "On a cluster: give partitions back to their preferred leaders."},
		{"cordoned.log.dirs", "", "On a cluster: if this names any directory, or is *, the node gets no new replicas."},
		{factorSetting, "3", "On a cluster: replicas of a topic whose creator does not say how many. " +
			"The default is at most the number of nodes."},
		{"leader.imbalance.check.interval.seconds", "300",
			"On a cluster: how often all partitions are given back to their preferred leaders."},
		{"replica.lag.time.max.ms", "10000",
			"On a cluster: a follower that has not caught up for this long leaves the in-sync replicas."},
		{"replica.selector.class", "", "On a cluster: with org.apache.kafka.common.replica.RackAwareReplicaSelector, " +
			"consumers read from a replica in their rack."},
	}
}

// NeedsCluster reports whether a name is among ClusterSettings.
func NeedsCluster(name string) bool {
	return slices.ContainsFunc(ClusterSettings(), func(s ClusterSetting) bool { return s.Name == name })
}

// ClusterRisks has a warning for each setting with which a cluster can lose an acknowledged record with one node.
func (c *Resolved) ClusterRisks() (warnings []string) {
	warn := func(name, value, risk string) {
		warnings = append(warnings, fmt.Sprintf("%s: %s=%s %s; leave it out", c.From[name], name, value, risk))
	}

	if c.Store.Topic.StatedMinISR() == 1 {
		warn(minISRSetting, "1", "lets a cluster acknowledge on one copy, where the default is a majority")
	}
	if c.Get(factorSetting) == "1" {
		warn(factorSetting, "1", "gives new topics one copy, where the default is three")
	}
	if strings.EqualFold(c.Store.Topic.Value(uncleanSetting), "true") {
		warn(uncleanSetting, "true", "lets a replica lead that lacks acknowledged records")
	}
	return warnings
}

// withoutOverriddenID lets node.id replace the broker.id of a weaker layer on a cluster, where the two must agree.
func withoutOverriddenID(layers []Layer) {
	if clustered(layers) {
		for _, l := range layers[:max(strongest(layers, "node.id"), 0)] {
			delete(l.Values, "broker.id")
		}
	}
}

// idleTopicDefaults names the defaults of topic settings that were changed and do nothing.
func (c *Resolved) idleTopicDefaults(clustered bool) (names []string) {
	for _, s := range store.Settings() {
		for _, name := range s.Synonyms {
			if !s.Acts(clustered) && c.From[name] != "" && !strings.EqualFold(c.Store.Topic.Value(s.Name), s.Default) {
				names = append(names, name)
			}
		}
	}
	return names
}

// changedClusterSettings names sekali's own settings of a cluster that differ from their defaults.
func (c *Resolved) changedClusterSettings() []string {
	defaults := settings.Defaults()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.From)), func(name string) bool {
		ofCluster := strings.HasPrefix(name, "sekali.cluster.") || strings.HasPrefix(name, "sekali.replica.")
		return !ofCluster || c.Get(name) == defaults.Get(name)
	})
}
