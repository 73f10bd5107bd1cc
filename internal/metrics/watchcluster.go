package metrics

import (
	"strconv"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/heal"
	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/replica"
	"sekali/internal/metrics/series"
)

// Cluster is what a node of a cluster knows at the time of a scrape.
type Cluster struct {
	NodeID   int32
	Nodes    []int32
	Ready    bool
	View     *cluster.View
	Agent    cluster.Stats
	Replicas replica.Stats
	Heal     heal.Stats
	Rebuild  *cluster.Rebuild // may be nil
	Links    []peer.LinkStats

	EtcdLeader                          int32 // -1: none
	EtcdLeaderChanges                   int64
	EtcdBytes, EtcdQuota, EtcdFileBytes int64
	EtcdAlarms                          int
}

// WatchCluster shows the series of a cluster's node from now on; a single node has none. read must not block; lags
// may.
func (m *Metrics) WatchCluster(read func() Cluster, lags func() []replica.Lag, clk clock.Clock) {
	m.reg.Watch(sampler(func(s samples) {
		c := read()
		s.view(c)
		s.decisions(c.Agent)
		s.replication(c.Replicas)
		s.healing(c.Heal)
		s.rebuild(c.Rebuild)
		s.etcd(c)
		s.links(c.Links)
	}))
	m.registerDeadlined("replication", sampler(func(s samples) { s.lags(read(), lags()) }), clk)
}

// sampler is a collector that names each series where it reads its value.
type sampler func(samples)

// Collect implements series.Collector.
func (f sampler) Collect(out series.Sink) { f(samples(out)) }

type samples series.Sink

// add sends one sample; labels are names and values in turn.
func (s samples) add(isCounter bool, name, help string, v float64, labels []string) {
	sample := series.Sample{Desc: series.NewDesc(name, help), IsCounter: isCounter, Value: v}
	for i := 0; i < len(labels); i += 2 {
		sample.Desc.Labels = append(sample.Desc.Labels, labels[i])
		sample.Labels = append(sample.Labels, labels[i+1])
	}
	s(sample)
}

func (s samples) gauge(name, help string, v int64, labels ...string) {
	s.add(false, name, help, float64(v), labels)
}

func (s samples) counter(name, help string, v int64, labels ...string) {
	s.add(true, name, help, float64(v), labels)
}

// counters sends one counter for each value of a label.
func (s samples) counters(name, help, label string, values map[string]int64) {
	for value, v := range values {
		s.counter(name, help, v, label, value)
	}
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (s samples) view(c Cluster) {
	census := c.View.Census()
	s.gauge("sekali_cluster_node_id", "This node's id.", int64(c.NodeID))
	s.gauge("sekali_cluster_node_ready", "1 if `/readyz` reports this node as ready.", oneIf(c.Ready))
	s.gauge("sekali_cluster_controller",
		"1 if this node is the controller, which elects leaders.", oneIf(c.View.Controller() == c.NodeID))
	s.gauge("sekali_cluster_nodes", "Nodes that belong to the cluster.", int64(len(c.Nodes)))
	s.gauge("sekali_cluster_nodes_live",
		"Nodes that are not fenced. If there are fewer than the cluster has nodes, start the missing node.",
		int64(census.LiveNodes))
	s.gauge("sekali_cluster_level", "The cluster's feature level.", int64(c.View.Level()))
	s.gauge("sekali_cluster_node_level_max",
		"The highest feature level that this node's release supports. If the cluster's level stays below it, finish "+
			"the upgrade.", cluster.Level)
	s.gauge("sekali_cluster_revision",
		"Revision of the metadata that this node has applied. It should not stay below that of the other nodes.",
		int64(c.View.Rev()))

	s.gauge("sekali_cluster_partitions_offline",
		"Partitions of the cluster that have no leader.", int64(census.Offline))
	s.gauge("sekali_cluster_partitions_unproven",
		"Partitions of the cluster with a restarted in-sync replica that is not yet verified. If this stays above 0 "+
			"for minutes, `sekali cluster status` names the node to start.", int64(census.Unproven))
	s.gauge("sekali_cluster_partitions_below_min_isr",
		"Partitions of the cluster that reject `acks=1` and `acks=all`, because they have fewer live in-sync "+
			"replicas than `min.insync.replicas`.", int64(census.BelowFloor))
	s.gauge("sekali_cluster_partitions_under_replicated",
		"Partitions of the cluster with a replica that is fenced or not in sync. While this is above 0, stop no "+
			"further node.", int64(census.UnderReplicated))
	s.gauge("sekali_cluster_partitions_not_preferred",
		"Partitions of the cluster whose leader is not their first replica. Look into it if it lasts for over 5 "+
			"minutes while all replicas are in sync and no finding is open.", int64(census.NotPreferred))
	s.gauge("sekali_cluster_partitions_reassigning", "Partitions of the cluster that are moving to other replicas.",
		int64(census.Reassigning))
}

func (s samples) rebuild(r *cluster.Rebuild) {
	planned, moving, blocked := r.Count()
	for state, n := range map[string]int{"planned": planned, "moving": moving, "blocked": blocked} {
		s.gauge("sekali_cluster_heal_replicas",
			"On the controller, the replicas of missing nodes that are still to be rebuilt. `state` is `planned`, "+
				"`moving` or `blocked`.",
			int64(n), "state", state)
	}
}

func (s samples) decisions(a cluster.Stats) {
	s.counter("sekali_cluster_elections_total", "Leaders that this node has elected.", a.Elections)
	s.counter("sekali_cluster_preferred_elections_total",
		"Elections that gave a partition back to its preferred leader.",
		a.PreferredElections)
	s.counter("sekali_cluster_unclean_elections_total",
		"Elections of a replica outside the ISR. Each may have lost records.", a.UncleanElections)
	s.counter("sekali_cluster_fences_total", "Times that this node has fenced another node.", a.Fences)
	s.counter("sekali_cluster_fenced_total",
		"Times that this node was fenced while it was running. The usual causes are packet loss and pauses.",
		a.Fenced)
	s.counter("sekali_cluster_resignations_total",
		"Leaderships that this node has given up because a log failed. A demotion shows as a finding instead. If "+
			"this rises, look at the disk.", a.Resignations)
	s.counter("sekali_cluster_copies_given_up_total",
		"Replicas that this node has lost or discarded. If this rises, look at the disk.", a.CopiesGivenUp)
	s.counters("sekali_cluster_isr_changes_total",
		"ISR changes that this node has written. `change` is `shrink` or `expand`.", "change",
		map[string]int64{"shrink": a.ISRShrinks, "expand": a.ISRExpands})
	s.counters("sekali_cluster_writes_total",
		"Decisions that this node has written to etcd. `result` is `applied`, `conflict` or `retried`. If `retried` "+
			"rises, etcd is slow.", "result",
		map[string]int64{"applied": a.Writes, "conflict": a.Conflicts, "retried": a.Retries})
}

func (s samples) replication(r replica.Stats) {
	for role, n := range map[string]int64{"leader": r.Leaders, "follower": r.Followers} {
		s.gauge("sekali_replicas", "Replicas on this node, with the `role` `leader` or `follower`.", n, "role", role)
	}
	s.gauge("sekali_replicas_seeding",
		"Replicas on this node that are being rebuilt from their leader's files.", r.Seeding)
	s.counters("sekali_replication_bytes_total",
		"Bytes of batches that this node has `sent` as a leader or `received` as a follower.", "direction",
		map[string]int64{"sent": r.BytesSent, "received": r.BytesReceived})
	s.counters("sekali_replication_removals_total",
		"Times that this node proposed to remove a follower from the ISR. `cause` is `link`, `stall` or `lag`. If "+
			"`stall` rises steadily, a follower's fsync takes longer than `sekali.replica.stall.ms`.",
		"cause", map[string]int64{"link": r.ShrinksLink, "stall": r.ShrinksStall, "lag": r.ShrinksLag})
	s.counter("sekali_replication_truncations_total",
		"Uncommitted tails that this node has removed after a change of leader.", r.Truncations)
	s.counter("sekali_replication_truncations_rejected_total",
		"Truncations rejected because they would have removed committed records.", r.TruncationsRejected)
	s.counter("sekali_replication_seeds_total",
		"Replicas that this node has rebuilt from their leader's files.", r.Seeds)
	s.counters("sekali_replication_seed_bytes_total",
		"Bytes of files that were `sent` or `received` to rebuild replicas.", "direction",
		map[string]int64{"sent": r.SeedBytesSent, "received": r.SeedBytesReceived})
}

func (s samples) lags(c Cluster, all []replica.Lag) {
	records, seconds := map[int32]int64{}, map[int32]float64{}
	var left int64
	for _, l := range all {
		left += l.Left
		records[l.Node] += l.Offsets
		seconds[l.Node] = max(seconds[l.Node], l.Behind.Seconds())
	}

	s.gauge("sekali_reassignment_remaining_bytes",
		"Bytes that new replicas still lack, over the moving partitions that this node leads. If this does not "+
			"fall, a node is down or the throttle is too low.",
		left)
	for _, id := range c.Nodes {
		if id == c.NodeID {
			continue
		}
		follower := []string{"follower", strconv.Itoa(int(id))}
		s.gauge("sekali_replication_lag_records",
			"Records that a follower has not yet made durable, summed over the partitions that this node leads. It "+
				"should not keep growing.",
			records[id], follower...)
		s.add(false, "sekali_replication_lag_seconds",
			"A follower's longest delay on any partition that this node leads.", seconds[id], follower)
	}
}

func (s samples) etcd(c Cluster) {
	s.gauge("sekali_etcd_has_leader",
		"1 if this node's etcd member knows a leader. Without a leader, nothing fails over.",
		oneIf(c.EtcdLeader >= 0))
	s.gauge("sekali_etcd_is_leader", "1 if this node's etcd member is the leader.", oneIf(c.EtcdLeader == c.NodeID))
	s.counter("sekali_etcd_leader_changes_total", "Changes of etcd's leader that this node has seen.",
		c.EtcdLeaderChanges)
	s.gauge("sekali_etcd_bytes", "Size of the current metadata in etcd.", c.EtcdBytes)
	s.gauge("sekali_etcd_quota_bytes", "The limit on the size of the metadata.", c.EtcdQuota)
	s.gauge("sekali_etcd_file_bytes", "Size of etcd's database file, which includes the history.", c.EtcdFileBytes)
	s.gauge("sekali_etcd_alarms", "Alarms that etcd has raised.", int64(c.EtcdAlarms))
}

func (s samples) links(all []peer.LinkStats) {
	for _, l := range all {
		id := strconv.Itoa(int(l.Peer))
		s.gauge("sekali_peer_link_up", "1 if the link to another node is established.", oneIf(l.Up), "peer", id)
		s.counter("sekali_peer_link_breaks_total",
			"Times that the link to another node broke. Check the network if this rises while both nodes run.",
			l.Breaks, "peer", id)
		s.gauge("sekali_peer_queued_bytes", "Bytes waiting to be sent to another node.", l.Queued, "peer", id)
		for direction, n := range map[string]int64{"sent": l.Sent, "received": l.Received} {
			s.counter("sekali_peer_bytes_total", "Bytes that were `sent` or `received` on the link to another node.", n,
				"peer", id, "direction", direction)
		}
	}
}
