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
	s.gauge("sekali_cluster_node_ready", "1 if this node is live and its view is current.", oneIf(c.Ready))
	s.gauge("sekali_cluster_controller", "1 if this node is the controller.", oneIf(c.View.Controller() == c.NodeID))
	s.gauge("sekali_cluster_nodes", "Nodes that belong to the cluster.", int64(len(c.Nodes)))
	s.gauge("sekali_cluster_nodes_live", "Nodes that are not fenced.", int64(census.LiveNodes))
	s.gauge("sekali_cluster_level", "The cluster's feature level.", int64(c.View.Level()))
	s.gauge("sekali_cluster_node_level_max", "The highest feature level of this node's program.", cluster.Level)
	s.gauge("sekali_cluster_revision", "Revision of the metadata that this node has applied.", int64(c.View.Rev()))

	s.gauge("sekali_cluster_partitions_offline", "Partitions of the cluster without a leader.", int64(census.Offline))
	s.gauge("sekali_cluster_partitions_unproven",
		"Partitions of the cluster with a restarted in-sync replica that is not yet compared.", int64(census.Unproven))
	s.gauge("sekali_cluster_partitions_below_min_isr",
		"Partitions of the cluster with fewer live in-sync replicas than min.insync.replicas.", int64(census.BelowFloor))
	s.gauge("sekali_cluster_partitions_under_replicated",
		"Partitions of the cluster with a replica that is fenced or not in sync.", int64(census.UnderReplicated))
	s.gauge("sekali_cluster_partitions_not_preferred",
		"Partitions of the cluster led by another replica than their first.", int64(census.NotPreferred))
	s.gauge("sekali_cluster_partitions_reassigning", "Partitions of the cluster that are moving to other replicas.",
		int64(census.Reassigning))
}

func (s samples) rebuild(r *cluster.Rebuild) {
	planned, moving, blocked := r.Count()
	for state, n := range map[string]int{"planned": planned, "moving": moving, "blocked": blocked} {
		s.gauge("sekali_cluster_heal_replicas", "On the controller: replicas of nodes that are gone, still to be rebuilt.",
			int64(n), "state", state)
	}
}

func (s samples) decisions(a cluster.Stats) {
	s.counter("sekali_cluster_elections_total", "Leaders that this node has elected.", a.Elections)
	s.counter("sekali_cluster_preferred_elections_total", "Elections that restored a preferred leader.",
		a.PreferredElections)
	s.counter("sekali_cluster_unclean_elections_total", "Elections of a replica outside the ISR.", a.UncleanElections)
	s.counter("sekali_cluster_fences_total", "Times that this node has fenced another.", a.Fences)
	s.counter("sekali_cluster_fenced_total", "Times that this node was fenced while it ran.", a.Fenced)
	s.counter("sekali_cluster_resignations_total", "Leaderships that this node has given up.", a.Resignations)
	s.counter("sekali_cluster_copies_given_up_total", "Replicas that this node has lost or discarded.", a.CopiesGivenUp)
	s.counters("sekali_cluster_isr_changes_total", "ISR changes that this node has written.", "change",
		map[string]int64{"shrink": a.ISRShrinks, "expand": a.ISRExpands})
	s.counters("sekali_cluster_writes_total", "Transactions with this node's decisions.", "result",
		map[string]int64{"applied": a.Writes, "conflict": a.Conflicts, "retried": a.Retries})
}

func (s samples) replication(r replica.Stats) {
	for role, n := range map[string]int64{"leader": r.Leaders, "follower": r.Followers} {
		s.gauge("sekali_replicas", "Replicas on this node.", n, "role", role)
	}
	s.gauge("sekali_replicas_seeding", "Replicas that this node is receiving as an image.", r.Seeding)
	s.counters("sekali_replication_bytes_total", "Bytes of batches between leaders and followers.", "direction",
		map[string]int64{"sent": r.BytesSent, "received": r.BytesReceived})
	s.counters("sekali_replication_removals_total", "Removals of a follower from the ISR that this node proposed.",
		"cause", map[string]int64{"link": r.ShrinksLink, "stall": r.ShrinksStall, "lag": r.ShrinksLag})
	s.counter("sekali_replication_truncations_total", "Uncommitted tails removed to follow a leader.", r.Truncations)
	s.counter("sekali_replication_truncations_rejected_total",
		"Truncations rejected because they would have removed committed records.", r.TruncationsRejected)
	s.counter("sekali_replication_seeds_total", "Replicas that this node has rebuilt from an image.", r.Seeds)
	s.counters("sekali_replication_seed_bytes_total", "Bytes of images.", "direction",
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

	s.gauge("sekali_reassignment_remaining_bytes", "Bytes of the partitions led here that added replicas still lack.",
		left)
	for _, id := range c.Nodes {
		if id == c.NodeID {
			continue
		}
		follower := []string{"follower", strconv.Itoa(int(id))}
		s.gauge("sekali_replication_lag_records", "Records of the partitions led here that a follower has not flushed.",
			records[id], follower...)
		s.add(false, "sekali_replication_lag_seconds",
			"The longest that a follower has been behind on a partition led here.", seconds[id], follower)
	}
}

func (s samples) etcd(c Cluster) {
	s.gauge("sekali_etcd_has_leader", "1 if this node's etcd member knows a leader.", oneIf(c.EtcdLeader >= 0))
	s.gauge("sekali_etcd_is_leader", "1 if this node's etcd member is the leader.", oneIf(c.EtcdLeader == c.NodeID))
	s.counter("sekali_etcd_leader_changes_total", "Changes of etcd's leader that this node has seen.",
		c.EtcdLeaderChanges)
	s.gauge("sekali_etcd_bytes", "Bytes of the present keys and values.", c.EtcdBytes)
	s.gauge("sekali_etcd_quota_bytes", "The limit of sekali_etcd_bytes.", c.EtcdQuota)
	s.gauge("sekali_etcd_file_bytes", "Size of etcd's database file, history included.", c.EtcdFileBytes)
	s.gauge("sekali_etcd_alarms", "Alarms that etcd has raised.", int64(c.EtcdAlarms))
}

func (s samples) links(all []peer.LinkStats) {
	for _, l := range all {
		id := strconv.Itoa(int(l.Peer))
		s.gauge("sekali_peer_link_up", "1 if the link to another node is established.", oneIf(l.Up), "peer", id)
		s.counter("sekali_peer_link_breaks_total", "Times that the link to another node broke.", l.Breaks, "peer", id)
		s.gauge("sekali_peer_queued_bytes", "Bytes waiting to be sent to another node.", l.Queued, "peer", id)
		for direction, n := range map[string]int64{"sent": l.Sent, "received": l.Received} {
			s.counter("sekali_peer_bytes_total", "Bytes of frames on the link to another node.", n,
				"peer", id, "direction", direction)
		}
	}
}
