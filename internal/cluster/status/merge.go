package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sekali/internal/cluster"
)

// Health is the verdict on a cluster.
type Health string

// The verdicts.
const (
	Healthy     Health = "healthy"
	Degraded    Health = "degraded"    // everything is served, but no further node should stop
	Unavailable Health = "unavailable" // a partition takes no acks=all write, or etcd has no leader
)

// Status is the whole cluster, from the reports of its nodes.
type Status struct {
	ClusterID  string      `json:"cluster_id"`
	Health     Health      `json:"health"`
	Problems   []string    `json:"problems"`
	Warnings   []string    `json:"warnings"` // risks that may be intended, and leave Health as it is
	Revision   int64       `json:"revision"`
	Level      int         `json:"level"`      // the feature level; 0: a single node, or not known
	Controller int32       `json:"controller"` // -1: none
	Etcd       *Etcd       `json:"etcd"`       // null on a single node
	Nodes      []Node      `json:"nodes"`
	Partitions Counts      `json:"partitions"`
	Unhealthy  []Partition `json:"unhealthy_partitions"`
	Moves      []Move      `json:"moves"`
	Findings   []Finding   `json:"findings"`
	Heal       *Heal       `json:"heal,omitempty"`
}

// Node is a Member with what it reported, and what its leaders reported about it.
type Node struct {
	Member
	Responds bool   `json:"responds"`
	Error    string `json:"error,omitempty"` // why it did not
	Ready    bool   `json:"ready"`
	Etcd     string `json:"etcd,omitempty"` // leader, follower, learner or no-leader
	Seeding  int64  `json:"seeding"`
	Lag      int64  `json:"lag"`    // records that its replicas lack, together
	LagMs    int64  `json:"lag_ms"` // the longest that one of them has been behind

	Version    string `json:"version,omitempty"`
	LevelMax   int    `json:"level_max,omitempty"`   // of its program; if it does not respond, what it last allowed
	HoldsLevel bool   `json:"holds_level,omitempty"` // its setting keeps the cluster below LevelMax
}

// Merge judges a cluster by at least one report, each of another node. The latest view counts. failures says why a
// node sent none.
func Merge(reports []*Report, failures map[int32]error) *Status {
	latest := slices.MaxFunc(reports, func(a, b *Report) int { return cmp.Compare(a.Revision, b.Revision) })
	s := &Status{
		ClusterID: latest.ClusterID, Health: Healthy, Problems: []string{}, Revision: latest.Revision,
		Controller: latest.Controller, Partitions: latest.Counts, Unhealthy: append([]Partition{}, latest.Unhealthy...),
	}
	byID := map[int32]*Report{}
	for _, r := range reports {
		byID[r.Node] = r
	}

	s.judgeEtcd(reports)
	s.judgePartitions()
	for _, m := range latest.Members {
		s.addNode(m, byID, failures[m.ID])
	}
	s.addLags(reports)
	s.addCopies(reports)
	s.addMoves(latest, reports)
	s.addHeal(byID[s.Controller])
	s.judgeEmptyVoters()
	s.judgeCopies(latest.ReplicasMax)
	s.Warnings = append(s.Warnings, latest.FloorWarnings()...)
	s.addLevels(byID)
	s.addFindings(reports)
	return s
}

// judgeCopies names the partitions that are fully in sync and yet have too few replicas, as after a single node grew.
func (s *Status) judgeCopies(replicasMax int) {
	c, growing := s.Partitions, 0
	for _, m := range s.Moves {
		if len(m.To) > len(m.From) {
			growing++
		}
	}
	if growing > 0 {
		s.problem(Degraded, "%d of %d partitions are still being copied to more replicas: stop no node", growing, c.Total)
	}

	s.Warnings = []string{}
	if c.OneReplica > 0 && len(s.Nodes) > 1 {
		next := fmt.Sprintf("run `sekali cluster spread --replicas %d`", min(len(s.Nodes), 3))
		if replicasMax > min(len(s.Nodes), 3) { // spread would take replicas from other topics
			next = "give them more with `sekali topic move`"
		}
		s.Warnings = append(s.Warnings, fmt.Sprintf("%d of %d partitions have one replica, and are lost with its disk: %s",
			c.OneReplica, c.Total, next))
	}
}

func (s *Status) problem(h Health, format string, args ...any) {
	if s.Health != Unavailable {
		s.Health = h
	}
	s.Problems = append(s.Problems, fmt.Sprintf(format, args...))
}

// judgeEtcd goes by the member of the latest term that knows a leader.
func (s *Status) judgeEtcd(reports []*Report) {
	for _, r := range reports {
		e := r.Etcd
		if e == nil {
			continue
		}
		if s.Etcd == nil || (e.Leader >= 0 && (s.Etcd.Leader < 0 || e.Term > s.Etcd.Term)) {
			s.Etcd = e
		}
	}

	e := s.Etcd
	if e == nil {
		return
	}
	if e.Leader < 0 {
		s.problem(Unavailable, "etcd has no leader, so nothing fails over and this view may be old: %d of its %d voters "+
			"must run and reach each other", len(e.Voters)/2+1, len(e.Voters))
	}
	if n := cluster.Promotable(len(e.Voters), len(e.Learners)); n > 0 {
		s.problem(Degraded, "etcd has the voters %v; %d of its learners %v will vote too once they are up and have caught up",
			e.Voters, n, e.Learners)
	}
	if len(e.Alarms) > 0 {
		s.problem(Degraded, "etcd raises an alarm (%s): read the nodes' logs", strings.Join(e.Alarms, ", "))
	}
	if e.Quota > 0 && e.Bytes > e.Quota/10*9 {
		s.problem(Degraded, "etcd holds %d of at most %d bytes: delete topics, or raise its quota", e.Bytes, e.Quota)
	}
}

func (s *Status) judgePartitions() {
	c := s.Partitions
	lost := 0
	for _, p := range s.Unhealthy {
		noCopyLeft := len(p.ISR) == 0 || (p.Stranded && p.Ahead == nil)
		if s.Etcd != nil && p.Condition == Offline && noCopyLeft {
			lost++
		}
	}

	if lost > 0 {
		s.problem(Unavailable, "%d of %d partitions are offline because every in-sync copy is lost or given up; keep their "+
			"directories on former disks. To see what is left, run: sekali cluster elect-stale", lost, c.Total)
	}
	if rest := c.Offline - lost - s.judgeProofs(); rest > 0 {
		next := "start a node of their ISR"
		if s.Etcd == nil {
			next = "read the node's log"
		}
		s.problem(Unavailable, "%d of %d partitions are offline: %s", rest, c.Total, next)
	}
	if c.BelowMinISR > 0 {
		s.problem(Unavailable, "%d of %d partitions are below min.insync.replicas and reject acks=all", c.BelowMinISR,
			c.Total)
	}
	if c.UnderReplicated > 0 {
		s.problem(Degraded, "%d of %d partitions are under-replicated: stop no further node", c.UnderReplicated, c.Total)
	}
}

// addNode lists a member. Of the reasons why it may not serve, only the first becomes a problem; what its report says
// of links and storage is added to that. failure is why it sent no report.
func (s *Status) addNode(m Member, reports map[int32]*Report, failure error) {
	n, r := Node{Member: m}, reports[m.ID]
	if failure != nil {
		n.Error = failure.Error()
	}

	switch {
	case m.Removing:
		s.problem(Degraded, "node %d is being removed: `sekali cluster remove %[1]d` finishes that", m.ID)
	case m.State == Unregistered:
		s.problem(Degraded, "node %d has never joined: start it at %s", m.ID, m.Peer)
	case m.State == Vacant:
		s.problem(Degraded, "node %d was replaced: start its successor with --join and --node %[1]d", m.ID)
	case r == nil && m.Forked:
		s.problem(Degraded, "node %d cannot start, because its metadata has another history: keep its directory, and see "+
			"\"Two histories\" in docs/metadata.md", m.ID)
	case r == nil && m.GivenUp:
		s.problem(Degraded, "node %d was given up: see \"Replacing a disk\" in docs/cluster.md, or start it if its disk "+
			"has survived", m.ID)
	case r == nil && m.State == Fenced:
		s.problem(Degraded, "node %d is fenced and does not respond: start it, or read its log if it waits or exits", m.ID)
	case r == nil:
		n.State = Unreachable
		s.problem(Degraded, "node %d does not respond: %s", m.ID, n.Error)
	case m.State != Live:
		s.problem(Degraded, "node %d is %s", m.ID, m.State)
	case r.NotReady != "":
		s.problem(Degraded, "node %d is not ready: %s", m.ID, r.NotReady)
	}

	if r != nil {
		n.Responds = true
		n.Ready = r.NotReady == ""
		n.Seeding = r.Seeding
		n.Etcd, n.Version = s.etcdRole(r), r.Version
		for _, other := range r.Unlinked {
			// A link that both ends report is named once, by the lower id.
			if o := reports[other]; o != nil && (m.ID < other || !slices.Contains(o.Unlinked, m.ID)) {
				s.problem(Degraded, "nodes %d and %d have no link: check the network between their peer ports", m.ID, other)
			}
		}
		if r.Failed > 0 {
			s.problem(Degraded, "the storage of %d replicas on node %d has failed: read its log", r.Failed, m.ID)
		}
		if r.Closed > 0 {
			s.Partitions.Offline += r.Closed
			s.problem(Unavailable, "%d partitions are offline because their log on node %d does not open", r.Closed, m.ID)
		}
		if r.Stalled {
			s.problem(Degraded, "node %d does not report its followers' lag: look at its disk", m.ID)
		}
	}
	s.Nodes = append(s.Nodes, n)
}

func (s *Status) etcdRole(r *Report) string {
	switch {
	case r.Etcd == nil:
		return ""
	case r.Etcd.Leader == r.Node:
		return "leader"
	case r.Etcd.Leader >= 0 && slices.Contains(s.Etcd.Learners, r.Node):
		return "learner"
	case r.Etcd.Leader >= 0:
		return "follower"
	case s.Etcd.Leader >= 0:
		s.problem(Degraded, "node %d does not reach etcd's leader", r.Node)
	}
	return "no-leader"
}

func (s *Status) addLags(reports []*Report) {
	type name struct {
		topic     string
		partition int32
	}
	slowest := map[name]int64{}
	for _, r := range reports {
		for _, l := range r.Lags {
			key := name{l.Topic, l.Partition}
			slowest[key] = max(slowest[key], l.Records)
			if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.ID == l.Node }); i >= 0 {
				s.Nodes[i].Lag += l.Records
				s.Nodes[i].LagMs = max(s.Nodes[i].LagMs, l.Ms)
			}
		}
	}

	for i, p := range s.Unhealthy {
		s.Unhealthy[i].Lag = slowest[name{p.Topic, p.Partition}]
	}
}
