package broker

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"sekali/internal/cluster/peer"
	"sekali/internal/cluster/status"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// countedNet gives the network in memory the statistics that the one over TCP has.
type countedNet struct{ peer.Net }

func (countedNet) Stats() []peer.LinkStats { return []peer.LinkStats{{Peer: 2, Up: true}, {Peer: 3}} }

func watched(c *Config) { c.Admin, c.Cluster.Net = "127.0.0.1:0", countedNet{c.Cluster.Net} }

func adminPage(n *node, path string) string {
	n.t.Helper()
	_, body := get(n.t, "http://"+n.adminAddr().String()+path)
	return body
}

func awaitPage(n *node, path string, lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		eventually(n.t, path+" with "+line, func() bool { return strings.Contains("\n"+adminPage(n, path), "\n"+line+"\n") })
	}
}

func statusRequest() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.UnknownTags.Set(status.Tag, nil)
	return req
}

func reportIn(t *testing.T, resp *kmsg.DescribeQuorumResponse) (r status.Report) {
	t.Helper()
	var body []byte
	resp.UnknownTags.Each(func(_ uint32, value []byte) { body = value })
	if err := json.Unmarshal(body, &r); err != nil {
		t.Fatalf("code %d: %v", resp.ErrorCode, err)
	}
	return r
}

func reportOf(n *node) status.Report {
	n.t.Helper()
	return reportIn(n.t, call[*kmsg.DescribeQuorumResponse](n.t, n.dial(), statusRequest()))
}

func TestSingleNodeReportsOfflinePartitions(t *testing.T) {
	n := startNode(t)
	c := n.dial()
	c.makeTopic("t", 3)
	n.offlinePartition("t", 1)
	defer n.abandon()
	r := reportIn(t, ask[*kmsg.DescribeQuorumResponse](c, statusRequest()))
	if s := status.Merge([]*status.Report{&r}, nil); s.Health != status.Unavailable || s.Nodes[0].Leaders != 2 ||
		len(s.Unhealthy) != 1 || s.Unhealthy[0].Partition != 1 {
		t.Errorf("%+v", s)
	}
}

func TestStatusAndMetricsFollowAFailure(t *testing.T) {
	onRealClock(t, "the admin port is always a socket")
	c := startTrio(t, watched)
	c.create("t", 1, 1, 2, 3)
	c.create("elsewhere", 1, 3)
	c.awaitISR("t", 3)
	n := c.node(1)
	awaitPage(n, "/readyz?in-sync", "ready")
	awaitPage(n, "/metrics", "sekali_partitions_offline 0", "sekali_cluster_partitions_under_replicated 0",
		`sekali_replicas{role="leader"} 1`, `sekali_peer_link_up{peer="2"} 1`, "sekali_cluster_node_ready 1")

	c.kill(3)
	c.awaitISR("t", 2)
	put(t, n.dial(), "t", 5, 10)
	awaitPage(n, "/metrics", "sekali_cluster_nodes_live 2", "sekali_cluster_partitions_offline 1",
		"sekali_cluster_partitions_under_replicated 2", `sekali_replication_lag_records{follower="3"} 5`)
	r := reportOf(n)
	want := []status.Member{
		{ID: 1, Address: advertised(1), Peer: "127.0.0.1:1", State: status.Live, Leaders: 1, Replicas: 1, InSync: 1},
		{ID: 2, Address: advertised(2), Peer: "127.0.0.1:2", State: status.Live, Replicas: 1, InSync: 1},
		{ID: 3, Address: advertised(3), Peer: "127.0.0.1:3", State: status.Fenced, Replicas: 2},
	}
	s := status.Merge([]*status.Report{&r}, nil)
	if u := s.Unhealthy; !slices.Equal(r.Members, want) || !slices.Equal(r.Unlinked, []int32{3}) || r.Failed != 0 ||
		len(u) != 2 || u[0].Condition != status.Offline || u[1].Condition != status.UnderReplicated || u[1].Lag != 5 {
		t.Errorf("%+v", r)
	}

	c.net.Isolate(3)
	c.start(3)
	awaitPage(c.node(3), "/readyz", "joining the cluster")
	c.net.HealAll()
	awaitPage(c.node(3), "/readyz?in-sync", "ready")
	c.awaitISR("t", 3)
}

func TestNodeWithoutAQuorumStillReports(t *testing.T) {
	onRealClock(t, "the admin port is always a socket")
	c := startTrio(t, func(c *Config) { watched(c); quickSuspicion(c) })
	n := c.node(1)
	awaitPage(n, "/readyz", "ready")
	c.isolate(1)
	const why = "no contact with a majority of etcd's members"
	awaitPage(n, "/readyz", why)
	awaitPage(n, "/metrics", "sekali_cluster_node_ready 0")
	if r := reportOf(n); r.NotReady != why || len(r.Members) != 3 {
		t.Errorf("%+v", r)
	}
}

func someFindings() []status.Finding {
	return []status.Finding{{Kind: "damaged"}, {Kind: "damaged"}, {Kind: "damaged", Resolved: true},
		{Kind: status.KindIDsRejected}}
}

func TestFindingsAreCountedByKind(t *testing.T) {
	n := start(t, func(c *Config) { c.Admin = "127.0.0.1:0" })
	n.metrics.WatchFindings(findingKinds(someFindings))
	awaitPage(n, "/metrics", `sekali_findings{kind="damaged",state="open"} 2`,
		`sekali_findings{kind="damaged",state="resolved"} 1`)
}
