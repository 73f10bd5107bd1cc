// Package topology implements api.Topology for a single node and for a node of a cluster. Needs has what the latter
// waits for before it serves a request.
package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/engine"
	corenode "sekali/internal/node"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// clusterNode takes leaders and coordinators from its view of the cluster's metadata.
type clusterNode struct {
	cfg         *settings.Config
	core        *corenode.Node
	store       *store.Store
	engine      *engine.Engine
	clk         clock.Clock
	complaints  *api.Complaints
	stopped     <-chan struct{}
	nodeID      int32
	viewApplied func(*cluster.View)
}

// NewCluster returns the topology of a cluster node. viewApplied puts the users, ACLs, quotas and settings of a view
// into force.
func NewCluster(n *api.Node, viewApplied func(*cluster.View)) (api.Topology, *Needs) {
	s := &clusterNode{cfg: n.Config, core: n.Core, store: n.Store, engine: n.Engine, clk: n.Config.Clock,
		complaints: n.Complaints, stopped: n.Stopped, nodeID: n.Store.NodeID(), viewApplied: viewApplied}
	return s, &Needs{s}
}

func (s *clusterNode) View() *cluster.View       { return s.core.View() }
func (s *clusterNode) Epoch(log *plog.Log) int32 { return log.Epoch() }
func (s *clusterNode) Leads(log *plog.Log) bool  { return log.Role().Leader }

func (s *clusterNode) NodeIDs() (ids []int32) {
	for _, n := range s.core.View().Nodes() {
		ids = append(ids, n.ID)
	}
	return ids
}

func (s *clusterNode) CheckReplica(topic string, partition int32) (code int16) {
	if !s.hasReplica(topic, partition) {
		_, code = s.Log(topic, partition, -1)
	}
	return code
}

// hasReplica reports whether a partition has an open log on this node, and the node is in touch with the cluster.
func (s *clusterNode) hasReplica(topic string, partition int32) bool {
	_, err := s.store.Partition(store.TP{Topic: topic, Partition: partition})
	return err == nil && !s.core.Outdated()
}

func (s *clusterNode) Log(topic string, partition, epoch int32) (*plog.Log, int16) {
	log, _, no := s.core.Leader(store.TP{Topic: topic, Partition: partition}, epoch)
	if no != nil {
		return nil, no.Code
	}
	return log, 0
}

func (s *clusterNode) FollowedLog(topic string, partition, epoch int32) (*plog.Log, int16) {
	t := s.store.Catalog().ByName[topic]
	if t == nil {
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	log, _, no := s.core.Reads().Followed(cluster.TP{Topic: t.ID, Partition: partition}, epoch)
	if no != nil {
		return nil, no.Code
	}
	return log, 0
}

// Settled holds once the high watermark has reached the offset at which this leadership began.
func (s *clusterNode) Settled(log *plog.Log) bool {
	role := log.Role()
	return role.Leader && log.Offsets().High >= role.Start
}

func (s *clusterNode) Factor(t *store.Topic) int {
	if p := s.core.View().Partition(cluster.TP{Topic: t.ID}); p != nil {
		return p.Factor()
	}
	return s.cfg.DefaultFactor()
}

// Change first brings a stale view up to date, within what is left of the request's timeout. Once that or an item has
// timed out, the request's remaining items get the same refusal without another wait.
func (s *clusterNode) Change(r *api.Request, item func() *api.Refused) *api.Refused {
	if r.Stale && r.NoQuorum == nil {
		wait := s.core.Timeout()
		if r.Ends != 0 {
			wait = min(wait, max(r.Ends-s.clk.Mono(), 0))
		}
		r.Stale = !s.core.CatchUp(wait)
		if r.Stale {
			r.NoQuorum = api.RefuseErr(store.ErrNoQuorum)
		} else {
			s.viewApplied(s.core.View())
		}
	}
	if r.NoQuorum != nil {
		return r.NoQuorum
	}

	no := item()
	if no != nil && no.Code == kerr.RequestTimedOut.Code {
		r.NoQuorum = no
	}
	return no
}

// SendsAway reports whether the connection is to be closed behind a response. Clients send these requests to any node
// that they are connected to, and would retry for ever on one that is cut off.
func (s *clusterNode) SendsAway(resp kmsg.Response) bool {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse:
		return !s.core.Current()
	case *kmsg.InitProducerIDResponse:
		return resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code
	}
	return false
}

// awaitReady waits briefly for a node that has just started to join its cluster, so that its clients get no error.
func (s *clusterNode) awaitReady() {
	select {
	case <-s.core.Ready():
		return
	default:
	}

	late := make(chan struct{})
	defer s.clk.AfterFunc(CatchUpPatient, func() { close(late) }).Stop()
	select {
	case <-s.core.Ready():
	case <-late:
	case <-s.stopped:
	}
}

// EndpointIn is where a caller reaches a node. There is none unless the node is live and has the caller's listener.
func EndpointIn(v *cluster.View, c api.Caller, id int32) (wire.Endpoint, bool) {
	if n := v.Node(id); n != nil && n.Live {
		return endpointOf(n, c)
	}
	return wire.Endpoint{}, false
}

func endpointOf(n *cluster.Node, c api.Caller) (wire.Endpoint, bool) {
	at, ok := n.Listener(settings.ListenerName(c.Listener()))
	if c.InProcess() {
		at.Host, at.Port = fmt.Sprintf(api.InProcessHost, n.ID), api.InProcessPort
		ok = true
	}
	e := wire.Endpoint{ID: n.ID, Host: at.Host, Port: at.Port}
	if n.Rack != "" {
		e.Rack = new(n.Rack)
	}
	return e, ok
}

// CatchUpBrief and CatchUpPatient bound how long a request waits until the view is current: one that can be served
// well from an old view, and any other.
const (
	CatchUpBrief   = 100 * time.Millisecond
	CatchUpPatient = time.Second
)

func (s *clusterNode) NeedsAbsentNode(t *store.Topic, partition int32) bool {
	v := s.core.View()
	p := v.Partition(cluster.TP{Topic: t.ID, Partition: partition})
	l, no := s.core.Led(t, partition)
	return p != nil && no == nil && !l.Writable() &&
		slices.ContainsFunc(p.ISR, func(id int32) bool { return !v.Live(id) })
}
