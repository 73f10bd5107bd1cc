package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	corenode "sekali/internal/node"
	"sekali/store"
	"sekali/wire"
)

// Cluster makes a server one node of several. Open fills in its listeners, its rack and the timers that have settings.
// Its parts are internal: clusters are run by the sekali command.
type Cluster = corenode.Cluster

// Quorum is the health of a cluster's metadata store.
type Quorum = corenode.Quorum

const (
	// catchUpBrief and catchUpPatient bound how long a request waits until the view is current: one that can be served
	// well from an old view, and any other.
	catchUpBrief   = 100 * time.Millisecond
	catchUpPatient = time.Second

	// commitWaitMax is how long a request waits until what its connection wrote with acks=0 or 1 is committed.
	commitWaitMax = time.Second
)

// configureMember adds what the node needs in a cluster. The listeners open once the logs are recovered, and before the
// node registers their addresses.
func (s *Server) configureMember(ctx context.Context, c *corenode.Config) {
	c.Cluster, c.ViewApplied = s.cfg.Cluster, s.viewApplied
	c.Cluster.Tunneled = s.tunneled
	c.Cluster.MoveRate = func() int64 { return s.settings.Current().MoveRate() }
	c.StoreOpened = func(st *store.Store) error {
		if err := s.storeOpened(st); err != nil {
			return err
		}
		if err := s.settingsDrift.Publish(ctx, s.meta, &s.cfg); err != nil {
			s.log.Warn("other nodes cannot compare their settings with this one's", "err", err)
		}
		return s.register(ctx)
	}
}

// register opens the listeners and notes where other nodes are to send clients.
func (s *Server) register(ctx context.Context) error {
	if err := s.listen(ctx); err != nil {
		return err
	}
	c := s.cfg.Cluster
	own, _, err := net.SplitHostPort(c.Peer())
	if err != nil {
		return fmt.Errorf("broker: address of node %d: %w", c.NodeID, err)
	}
	c.Listeners = nil
	for _, l := range s.listeners {
		if err := l.advertiseBound(own); err != nil {
			return err
		}
		if isLoopback(l.host) && !isLoopback(own) {
			s.log.Warn("clients on other machines cannot reach this node", "listener", l.cfg.Name, "advertised", l.host,
				"help", "listen on an address of this machine, or set advertised.listeners")
		}
		c.Listeners = append(c.Listeners, cluster.Listener{Name: settings.ListenerName(l.cfg.Name), Host: l.host,
			Port: l.port})
	}
	return nil
}

// advertiseBound gives a listener without an advertised address the one that it listens on, with the node's own host
// in place of a wildcard.
func (l *listener) advertiseBound(own string) error {
	if l.host != "" {
		return nil
	}
	bound, ok := l.ln.Addr().(*net.TCPAddr)
	if !ok {
		return fmt.Errorf("broker: listener %s: no address that other nodes could name; set advertised.listeners", l.cfg.Name)
	}
	l.host, l.port = bound.IP.String(), int32(bound.Port)
	if bound.IP.IsUnspecified() {
		l.host = own
	} else if name, _, err := net.SplitHostPort(l.cfg.Addr); err == nil && name != "" && !bound.IP.IsLoopback() {
		l.host = name
	}
	return nil
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// handOver moves the node's leaderships. It leaves half of ctx's time for closing the logs.
func (s *Server) handOver(ctx context.Context) {
	if ends, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, ends.Sub(time.UnixMilli(clock.Real().Wall()))/2)
		defer cancel()
	}
	if err := s.core.Handover(ctx); err != nil {
		s.log.Warn("stopping without handing over all leaderships", "err", err)
	}
}

// endpoint is where clients of a listener reach a node. It has none unless it is live and has a listener of that name.
func (s *Server) endpoint(l *listener, id int32) (host string, port int32, ok bool) {
	e, ok := endpointIn(s.core.View(), l, id)
	return e.Host, e.Port, ok
}

func endpointIn(v *cluster.View, l *listener, id int32) (wire.Endpoint, bool) {
	if n := v.Node(id); n != nil && n.Live {
		return endpointOf(n, l)
	}
	return wire.Endpoint{}, false
}

func endpointOf(n *cluster.Node, l *listener) (wire.Endpoint, bool) {
	at, ok := n.Listener(settings.ListenerName(l.cfg.Name))
	if l.inProcess {
		at.Host, at.Port, ok = fmt.Sprintf(inProcessHost, n.ID), inProcessPort, true
	}
	e := wire.Endpoint{ID: n.ID, Host: at.Host, Port: at.Port}
	if n.Rack != "" {
		e.Rack = new(n.Rack)
	}
	return e, ok
}

// viewApplied puts users, ACLs, quotas and settings into force that were changed through any node.
func (s *Server) viewApplied(v *cluster.View) {
	if err := s.auth.Follow(v.State(), v.Rev()); err != nil {
		s.complaints.warn("changed users and ACLs cannot be read; the earlier ones stay in force", "err", err)
	}
	if err := s.quotas.Follow(v.State(), v.Rev()); err != nil {
		s.complaints.warn("changed quotas cannot be read; the earlier ones stay in force", "err", err)
	}
	s.markQuotas()
	s.settings.Follow()
	s.settingsDrift.Compare(s.log, v, s.nodeID)
	s.clashes.report(s.log, v, s.nodeID)
}

// readsMetadata reports whether a request describes or changes what the metadata store holds.
func readsMetadata(req kmsg.Request) bool {
	switch req.(type) {
	case *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest,
		*kmsg.DescribeConfigsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest,
		*kmsg.DescribeACLsRequest, *kmsg.CreateACLsRequest, *kmsg.DeleteACLsRequest,
		*kmsg.DescribeUserSCRAMCredentialsRequest, *kmsg.AlterUserSCRAMCredentialsRequest,
		*kmsg.DescribeTopicPartitionsRequest, *kmsg.ListConfigResourcesRequest, *kmsg.ElectLeadersRequest,
		*kmsg.AlterPartitionAssignmentsRequest, *kmsg.ListPartitionReassignmentsRequest,
		*kmsg.DescribeClientQuotasRequest, *kmsg.AlterClientQuotasRequest:
		return true
	}
	return false
}

// catchUp lets a request see what was done through other nodes before it was sent. If the metadata store does not
// respond in time, the request is marked as stale and goes on with the view that there is.
func (s *Server) catchUp(r *request) {
	switch req := r.msg.(type) {
	case *kmsg.MetadataRequest:
		s.awaitReady()
		s.core.AwaitFailover()
		if s.namesUnknownTopic(req) {
			r.stale = !s.core.CatchUp(catchUpPatient)
		} else if leader := s.cfg.Cluster.MetaLeader; leader == nil || leader() != 0 {
			r.stale = !s.core.CatchUp(catchUpBrief)
		}
	case *kmsg.FindCoordinatorRequest:
		s.awaitReady()
		s.core.AwaitFailover()
	case *kmsg.DescribeClusterRequest:
		s.awaitReady()
	case *kmsg.OffsetCommitRequest, *kmsg.OffsetFetchRequest:
		if s.namesUnknownOffsets(req) {
			r.stale = !s.core.CatchUp(catchUpPatient)
		}
	default:
		if readsMetadata(req) {
			s.awaitReady()
			r.stale = !s.core.CatchUp(catchUpPatient)
			s.viewApplied(s.core.View())
		}
	}
}

// awaitReady spares clients of a node that has just started an error.
func (s *Server) awaitReady() {
	select {
	case <-s.core.Ready():
		return
	default:
	}
	late := make(chan struct{})
	defer s.clk.AfterFunc(catchUpPatient, func() { close(late) }).Stop()
	select {
	case <-s.core.Ready():
	case <-late:
	case <-s.stopped:
	}
}

// sendsAway reports whether the connection is to be closed behind a response. Clients send these requests to any node
// that they are connected to, and would retry for ever on one that is cut off.
func (s *Server) sendsAway(resp kmsg.Response) bool {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse:
		return !s.core.Current()
	case *kmsg.InitProducerIDResponse:
		return resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code
	}
	return false
}

// change runs one item of an administrative request. On a cluster node that lacks the quorum it rejects the item
// instead, so that no verdict comes from an old view and a request waits for one timeout in all.
func (r *request) change(item func() *refused) *refused {
	s := r.conn.s
	if !s.clustered {
		return item()
	}
	if r.stale && r.noQuorum == nil {
		if r.stale = !s.core.CatchUp(s.core.Timeout()); r.stale {
			r.noQuorum = refuseErr(store.ErrNoQuorum)
		} else {
			s.viewApplied(s.core.View())
		}
	}
	if r.noQuorum != nil {
		return r.noQuorum
	}
	no := item()
	if no != nil && no.code == kerr.RequestTimedOut.Code {
		r.noQuorum = no
	}
	return no
}

// changeErr is change for an item that fails with an error.
func (r *request) changeErr(item func() error) (err error) {
	no := r.change(func() *refused {
		if err = item(); errors.Is(err, store.ErrNoQuorum) {
			return refuseErr(err)
		}
		return nil
	})
	if err == nil && no != nil {
		return store.ErrNoQuorum
	}
	return err
}

// mayPass reports whether a request has waited enough for what its connection wrote with acks=0 or 1: a leader that is
// cut off commits nothing, and the client must be able to learn of the next one. Under mu.
func (c *conn) mayPass(p *pending) bool {
	ends := p.slot.read + commitWaitMax
	if p.slot.hdr.Key == int16(kmsg.Metadata) || c.s.clk.Mono() >= ends {
		return true
	}
	c.arm(ends)
	return false
}

// view is nil on a single node.
func (s *Server) view() *cluster.View {
	if !s.clustered {
		return nil
	}
	return s.core.View()
}
