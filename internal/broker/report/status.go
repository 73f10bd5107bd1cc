package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/cluster/replica"
	"sekali/internal/cluster/status"
	"sekali/internal/metrics"
	"sekali/internal/storage/store"
	"sekali/internal/web/console"
	"sekali/internal/wire"
)

// lagWait is how long a status report waits for replication, which a stalled disk can hold.
const lagWait = time.Second

// DescribeQuorum responds to DescribeQuorum. With status.Tag it is the request of `sekali cluster status`, which
// thus passes the listener's TLS, SASL and the ACL to describe the cluster.
func (s *Reporter) DescribeQuorum(r *api.Request) kmsg.Response {
	req := r.Msg.(*kmsg.DescribeQuorumRequest)
	if query, asked := wire.TaggedField(&req.UnknownTags, console.Tag); asked {
		return s.handleConsoleQuery(r, query)
	}
	if change, asked := wire.TaggedField(&req.UnknownTags, status.ChangeTag); asked {
		return s.adminAPI.ChangeNodes(r, change)
	}
	extra, asked := wire.TaggedField(&req.UnknownTags, status.Tag)
	if !asked {
		return s.adminAPI.DescribeQuorum(r)
	}

	report := s.newReport()
	if s.clustered {
		s.reportCluster(report, r.Caller.Listener())
	} else {
		host, port := r.Caller.Advertised()
		s.reportAlone(report, net.JoinHostPort(host, strconv.Itoa(int(port))))
	}
	if string(extra) == status.WithTier {
		report.Tier = s.Tier()
	}
	report.Trim()

	resp := req.ResponseKind().(*kmsg.DescribeQuorumResponse)
	body, err := json.Marshal(report)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = kerr.UnknownServerError.Code, new(err.Error())
		return resp
	}
	resp.UnknownTags.Set(status.Tag, body)
	return resp
}

// newReport has what a single node and a cluster's node report alike.
func (s *Reporter) newReport() *status.Report {
	return &status.Report{ClusterID: s.clusterID, Node: s.nodeID, Version: s.cfg.Version, Findings: s.core.Findings()}
}

func (s *Reporter) reportAlone(report *status.Report, address string) {
	self := []int32{s.nodeID}
	for name, t := range s.store.Catalog().ByName {
		report.Counts.Total += len(t.Partitions)
		for i := range int32(len(t.Partitions)) {
			if api.Offline(t, i) {
				report.Unhealthy = append(report.Unhealthy, status.Partition{
					Topic: name, Partition: i, Condition: status.Offline, Leader: cluster.NoNode, Replicas: self, ISR: self,
					MinISR: 1,
				})
			}
		}
	}

	report.Controller, report.Counts.Offline = s.nodeID, len(report.Unhealthy)
	served := report.Counts.Total - report.Counts.Offline
	report.Members = []status.Member{{
		ID: s.nodeID, Address: address, State: status.Live, Leaders: served, Replicas: report.Counts.Total, InSync: served,
	}}
}

// reportCluster fills in a cluster node's report: its view, its own replicas, etcd, its links and its followers' lags.
func (s *Reporter) reportCluster(report *status.Report, listener string) {
	view := s.core.View()
	report.SetView(view, s.cfg.Cluster.RosterOf(view), listener)
	report.Copies = s.core.Leaderless(view)
	report.Heal = status.HealOf(s.core.Agent().Rebuild())
	report.NotReady = s.NotReady(false)
	report.Seeding = s.core.Replicas().Stats().Seeding
	report.Failed = s.failedLogs()

	// Count the partitions that this node should lead, but whose log is lost or has failed.
	for p := range view.Partitions() {
		l, err := s.store.Partition(store.TP{ID: p.TP.Topic, Partition: p.TP.Partition})
		if p.Leader == s.nodeID && (errors.Is(err, store.ErrLost) || (l != nil && l.Err() != nil)) {
			report.Closed++
		}
	}

	q := s.core.Quorum()
	report.Etcd = &status.Etcd{
		Leader: q.Leader, Term: q.Term, Voters: append([]int32{}, q.Voters...),
		Learners: append([]int32{}, q.Learners...),
		Bytes:    q.Bytes, Quota: q.Quota, Alarms: append([]string{}, q.Alarms...),
	}
	for _, l := range s.cfg.Cluster.Net.Stats() {
		if !l.Up {
			report.Unlinked = append(report.Unlinked, l.Peer)
		}
	}

	// A stalled disk can block Lags, so it runs aside, and the report goes out without the lags after lagWait.
	var lags []replica.Lag
	done := make(chan struct{})
	go func() {
		defer close(done)
		lags = s.core.Replicas().Lags()
	}()

	// After a timeout the goroutine may still write lags, which is therefore read only once done is closed.
	report.Stalled = clock.SleepUnless(s.clk, lagWait, done)
	if report.Stalled {
		return
	}

	for _, l := range lags {
		if l.Offsets > 0 || l.Size > 0 {
			report.Lags = append(report.Lags, status.Lag{
				Topic: l.Topic, Partition: l.TP.Partition, Node: l.Node, Records: l.Offsets, Ms: l.Behind.Milliseconds(),
				Bytes: l.Size, Left: l.Left,
			})
		}
	}
}

// failedLogs counts this node's replicas whose storage has failed. The view does not show one that is the last of
// its ISR.
func (s *Reporter) failedLogs() (n int) {
	for _, t := range s.store.Catalog().ByName {
		for i, l := range t.Partitions {
			if (l == nil || l.Err() != nil) && !errors.Is(t.Faults[i], store.ErrNotHosted) {
				n++
			}
		}
	}
	return n
}

// NotReady says why a cluster's node should get no new clients, or nothing. With inSync, a replica of this node that
// has to catch up is a reason too.
func (s *Reporter) NotReady(inSync bool) string {
	agent, view := s.core.Agent(), s.core.View()
	select {
	case <-agent.Ready():
	default:
		return "joining the cluster"
	}

	switch self := view.Node(s.nodeID); {
	case agent.Hung():
		return "its disk hangs"
	case !agent.Current(), agent.Outdated():
		return "no contact with a majority of etcd's members"
	case self == nil || !self.Live:
		return "fenced"
	case self.Draining:
		return "draining"
	case !inSync:
		return ""
	}
	if behind := agent.OutOfSync(view); behind > 0 {
		return fmt.Sprintf("%d replicas are not in sync", behind)
	}
	return ""
}

// WatchCluster makes the metrics of a cluster's node cover the cluster.
func (s *Reporter) WatchCluster() {
	s.metrics.WatchCluster(func() metrics.Cluster {
		q := s.core.Quorum()
		return metrics.Cluster{
			NodeID: s.nodeID, Nodes: s.cfg.Cluster.Members().IDs(), Ready: s.NotReady(false) == "", View: s.core.View(),
			Agent: s.core.Agent().Stats(), Replicas: s.core.Replicas().Stats(), Links: s.cfg.Cluster.Net.Stats(),
			EtcdLeader: q.Leader, EtcdLeaderChanges: q.LeaderChanges, EtcdAlarms: len(q.Alarms),
			EtcdBytes: q.Bytes, EtcdQuota: q.Quota, EtcdFileBytes: q.FileBytes, Heal: s.core.Healer().Stats(),
			Rebuild: s.core.Agent().Rebuild(),
		}
	}, s.core.Replicas().Lags, s.clk)
}
