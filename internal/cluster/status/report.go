// Package status describes a cluster to its operator: what each node reports about itself and its view, and the
// verdict that follows from all reports together.
package status

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"sekali/internal/cluster"
	"sekali/internal/front/fronttag"
	"sekali/internal/tier/tierstatus"
)

// Tag is the tagged field that asks for a Report in a DescribeQuorum request, and carries it as JSON in the response.
// It lies far above the tags that Kafka assigns.
const Tag = fronttag.StatusTag

// ListedMax is how many partitions a Report lists, the worst first. Its counts cover all.
const ListedMax = 10_000

// Report is what one node knows without asking any other, so it can be had without a quorum.
type Report struct {
	ClusterID string `json:"cluster_id"`
	Node      int32  `json:"node"`
	NotReady  string `json:"not_ready,omitempty"` // why /readyz says no
	Version   string `json:"version,omitempty"`

	// The node's view.
	Revision   int64       `json:"revision"`
	Controller int32       `json:"controller"` // -1: none
	Members    []Member    `json:"members"`
	Counts     Counts      `json:"counts"`
	Unhealthy  []Partition `json:"unhealthy"`
	Moves      []Move      `json:"moves,omitempty"`
	MinISROne  []string    `json:"min_isr_one,omitempty"` // the topics behind the two Counts of these names
	NoSpare    []string    `json:"no_spare_replica,omitempty"`

	ReplicasMax int `json:"replicas_max,omitzero"` // of any partition

	Levels   *Levels `json:"levels,omitempty"`   // nil on a single node, and from a program below level 3
	Etcd     *Etcd   `json:"etcd,omitempty"`     // nil on a single node
	Unlinked []int32 `json:"unlinked,omitempty"` // the nodes to which its link is down
	Seeding  int64   `json:"seeding,omitempty"`  // replicas that it is receiving
	Failed   int     `json:"failed,omitempty"`   // replicas whose storage has failed
	Lags     []Lag   `json:"lags,omitempty"`     // of the followers of what it leads, the largest first
	Stalled  bool    `json:"stalled,omitempty"`  // replication did not report its lag in time

	Closed   int       `json:"closed,omitempty"` // partitions that it is to lead, and whose log does not serve
	Copies   []Copy    `json:"copies,omitempty"` // of its partitions that have no leader
	Findings []Finding `json:"findings,omitempty"`
	Heal     *Heal     `json:"heal,omitempty"` // from the controller

	Tier *tierstatus.Node `json:"tier,omitempty"` // on request; nil if tiering is off
}

// State is where a node stands.
type State string

// The states of a node. All but Unreachable come from the view.
const (
	Live         State = "live"
	Draining     State = "draining"
	Fenced       State = "fenced"
	Unregistered State = "unregistered"
	Vacant       State = "vacant"      // its data was declared lost
	Leaving      State = "leaving"     // it is being removed
	Unreachable  State = "unreachable" // not fenced, but it sent no report
)

// Member is a node as the view shows it.
type Member struct {
	ID       int32  `json:"id"`
	Address  string `json:"address"` // for clients; empty if the node has no listener of the name asked
	Peer     string `json:"peer_address"`
	Rack     string `json:"rack,omitempty"`
	State    State  `json:"state"`
	Leaders  int    `json:"leaders"`
	Replicas int    `json:"replicas"`
	InSync   int    `json:"in_sync"`
	Removing bool   `json:"removing,omitempty"` // its removal has begun, in whatever state it is
	Forked   bool   `json:"forked,omitempty"`   // it is down, and has shown another history of the metadata
	GivenUp  bool   `json:"given_up,omitempty"` // it is down, and no election waits for it
}

// Counts are partitions of the whole cluster.
type Counts struct {
	Total           int `json:"total"`
	Offline         int `json:"offline"`
	BelowMinISR     int `json:"below_min_isr"`
	UnderReplicated int `json:"under_replicated"`
	NotPreferred    int `json:"not_on_preferred_leader"`
	Reassigning     int `json:"reassigning"`
	OneReplica      int `json:"one_replica"`      // and no move under way adds another
	Unproven        int `json:"unproven"`         // a restarted ISR member is not yet compared with another
	MinISROne       int `json:"min_isr_one"`      // replicated, but one copy is enough for acks=all
	NoSpare         int `json:"no_spare_replica"` // replicated, but acks=all needs every replica
}

// Condition is the worst that is wrong with a partition.
type Condition string

// The conditions, the worst first.
const (
	Offline         Condition = "offline"
	BelowMinISR     Condition = "below-min-isr"
	UnderReplicated Condition = "under-replicated"
	Unproven        Condition = "unproven"
)

var conditions = []Condition{Offline, BelowMinISR, UnderReplicated, Unproven}

// Partition is one that needs attention.
type Partition struct {
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Condition Condition `json:"condition"`
	Leader    int32     `json:"leader"` // -1: none
	Replicas  []int32   `json:"replicas"`
	ISR       []int32   `json:"isr"`
	MinISR    int       `json:"min_isr"`
	Lag       int64     `json:"lag"` // records that its slowest follower lacks; set by Merge
	Unproven  []int32   `json:"unproven,omitempty"`
	Awaited   []int32   `json:"awaited,omitempty"` // one or all of them have to start before an election
	Ahead     *int32    `json:"ahead,omitzero"`    // this replica outside the ISR has more than its members

	// ResumeAfterMs is for how long the Awaited nodes are awaited; 0: until they are given up.
	ResumeAfterMs int64 `json:"resume_after_ms,omitzero"`
	// Forked is a node that is Awaited or alone in the ISR, and that cannot start: it has another history of the metadata.
	Forked *int32 `json:"forked,omitzero"`

	// These are set only for a partition that is offline.
	Epoch    int32   `json:"leader_epoch,omitzero"`
	GivenUp  []int32 `json:"given_up,omitempty"` // replicas that no election waits for
	Stranded bool    `json:"stranded,omitzero"`  // only a replica outside the ISR can lead it
	Copies   []Copy  `json:"copies,omitempty"`   // set by Merge
}

// Etcd is the metadata store as one member sees it.
type Etcd struct {
	Leader   int32    `json:"leader"` // -1: none
	Term     uint64   `json:"term"`
	Voters   []int32  `json:"voters"`
	Learners []int32  `json:"learners"`
	Bytes    int64    `json:"bytes"`
	Quota    int64    `json:"quota_bytes"`
	Alarms   []string `json:"alarms"`
}

// Lag is how far one follower is behind its leader.
type Lag struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Node      int32  `json:"node"`
	Records   int64  `json:"records"`
	Ms        int64  `json:"ms"`
	// Of a replica that is being added: the size of the log, and what is still to be copied.
	Bytes int64 `json:"bytes,omitempty"`
	Left  int64 `json:"bytes_left,omitempty"`
}

// SetView fills in what v shows. listener is the name of the one whose addresses are wanted.
func (r *Report) SetView(v *cluster.View, roster cluster.Roster, listener string) {
	r.Revision = int64(v.Rev())
	r.Controller = v.Controller()
	r.Levels = levelsOf(v)

	r.Members = make([]Member, len(roster.Members))
	for i, listed := range roster.Members {
		r.Members[i] = member(v, listed, listener)
	}

	c := v.Census()
	r.Counts = Counts{c.Partitions, c.Offline, c.BelowFloor, c.UnderReplicated, c.NotPreferred, c.Reassigning, 0,
		c.Unproven, 0, 0}
	for t := range v.Topics() {
		for _, p := range t.Partitions {
			if p != nil {
				r.addPartition(v, t.Name, p)
			}
			if p != nil && p.Reassigning() {
				r.addMove(v, t, p)
			}
		}
	}
}

func member(v *cluster.View, listed cluster.Member, listener string) Member {
	m, n := Member{ID: listed.ID, Peer: listed.Peer, State: Unregistered}, v.Node(listed.ID)
	m.Removing = listed.Leaving || v.Vacating(m.ID)
	switch {
	case listed.Vacant:
		m.State = Vacant
		return m
	case n == nil:
		return m
	case listed.Leaving || (v.Vacating(m.ID) && n.Live):
		m.State = Leaving
	case !n.Live:
		m.State = Fenced
		m.Forked, m.GivenUp = v.Forked(m.ID), v.GivenUp(m.ID)
	case n.Draining:
		m.State = Draining
	default:
		m.State = Live
	}

	m.Rack = n.Rack
	if l, ok := n.Listener(listener); ok {
		m.Address = net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
	}
	return m
}

// addPartition counts a partition for its nodes and the cluster, and lists it in r.Unhealthy if anything is wrong.
func (r *Report) addPartition(v *cluster.View, topic string, p *cluster.Partition) {
	live := 0
	for i := range r.Members {
		m := &r.Members[i]
		if p.HasReplica(m.ID) {
			m.Replicas++
		}
		if p.InISR(m.ID) && v.Live(m.ID) {
			m.InSync++
			live++
		}
		if p.Leader == m.ID {
			m.Leaders++
		}
	}

	if p.Factor() == 1 && len(p.Target()) == 1 {
		r.Counts.OneReplica++
	}
	r.addFloor(topic, p)
	r.ReplicasMax = max(r.ReplicasMax, len(p.Target()))

	var condition Condition
	switch {
	case p.Leader == cluster.NoNode:
		condition = Offline
	case live < p.Floor:
		condition = BelowMinISR
	case live < p.Factor():
		condition = UnderReplicated
	case v.Unproven(p) != nil:
		condition = Unproven
	default:
		return
	}

	out := Partition{
		Topic: topic, Partition: p.TP.Partition, Condition: condition, Leader: p.Leader,
		Replicas: p.Replicas, ISR: append([]int32{}, p.ISR...), MinISR: p.Floor,
		Unproven: v.Unproven(p), Awaited: v.Awaited(p), Ahead: optional(p.Ahead()),
	}
	if out.Awaited != nil {
		out.ResumeAfterMs = v.ResumeAfter(p).Milliseconds()
	}
	if i := slices.IndexFunc(out.Awaited, v.Forked); i >= 0 {
		out.Forked = &out.Awaited[i]
	}

	if condition == Offline {
		out.Epoch, out.Stranded = p.LeaderEpoch, v.Stranded(p)
		if len(p.ISR) == 1 && !out.Stranded && v.Forked(p.ISR[0]) {
			out.Forked = &out.ISR[0]
		}
		out.GivenUp = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return !v.GivenUp(id) })
	}
	r.Unhealthy = append(r.Unhealthy, out)
}

// Trim sorts the lists, the worst first, and cuts them to ListedMax.
func (r *Report) Trim() {
	r.trimMoves()
	sortFindings(r.Findings)
	r.Findings = r.Findings[:min(len(r.Findings), ListedMax)]

	slices.SortFunc(r.Unhealthy, func(a, b Partition) int {
		return cmp.Or(slices.Index(conditions, a.Condition)-slices.Index(conditions, b.Condition),
			cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	slices.SortFunc(r.Lags, func(a, b Lag) int { return cmp.Compare(b.Records, a.Records) })
	r.Unhealthy = r.Unhealthy[:min(len(r.Unhealthy), ListedMax)]
	r.Lags = r.Lags[:min(len(r.Lags), ListedMax)]
}

func optional(node int32) *int32 {
	if node == cluster.NoNode {
		return nil
	}
	return &node
}
