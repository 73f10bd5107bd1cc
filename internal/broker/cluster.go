package broker

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/cluster"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
)

// Cluster makes a server one node of several. Open fills in its listeners, its rack and the timers that have settings.
// Its parts are internal: clusters are run by the sekali command.
type Cluster = corenode.Cluster

// Quorum is the health of a cluster's metadata store.
type Quorum = corenode.Quorum

// commitWaitMax is how long a request waits until what its connection wrote with acks=0 is committed.
const commitWaitMax = time.Second

// configureMember adds what the node needs in a cluster. The listeners open once the logs are recovered, and before the
// node registers their addresses.
func (s *Server) configureMember(ctx context.Context, c *corenode.Config) {
	c.Cluster = s.cfg.Cluster
	c.ViewApplied = func(v *cluster.View) bool {
		s.viewApplied(v)
		return s.settings.Applied()
	}
	s.cfg.WarnOfSelector(s.log)
	c.Cluster.Tunneled = s.tunneled
	c.Cluster.MoveRate = func() int64 { return s.settings.Current().MoveRate() }
	c.Cluster.HealAfter = func() time.Duration { return s.settings.Current().HealAfter() }
	c.StoreOpened = func(st *store.Store) error {
		if err := s.storeOpened(st); err != nil {
			return err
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

// viewApplied puts users, ACLs, quotas and settings into force that were changed through any node.
func (s *Server) viewApplied(v *cluster.View) {
	if err := s.auth.Follow(v.State(), v.Rev()); err != nil {
		s.complaints.Warn("changed users and ACLs cannot be read; the earlier ones stay in force", "err", err)
	}
	if err := s.quotas.Follow(v.State(), v.Rev()); err != nil {
		s.complaints.Warn("changed quotas cannot be read; the earlier ones stay in force", "err", err)
	}

	s.markQuotas()
	s.settings.Follow(v.State(), v.Rev())
	s.settingsDrift.Compare(s.log, v, s.nodeID)
	s.clashes.report(s.log, v, s.nodeID)
}

// mayPass reports whether a request has waited enough for what its connection wrote with acks=0: a leader that is
// cut off commits nothing, and the client must be able to learn of the next one. Under mu.
func (c *conn) mayPass(p *pending) bool {
	ends := p.slot.read + commitWaitMax
	if p.slot.hdr.Key == int16(kmsg.Metadata) || c.s.clk.Mono() >= ends {
		return true
	}
	c.arm(ends)
	return false
}
