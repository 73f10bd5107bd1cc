package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/base/buf"
	"sekali/internal/broker/adminapi"
	"sekali/internal/broker/api"
	"sekali/internal/broker/coordapi"
	"sekali/internal/broker/fetchsession"
	"sekali/internal/broker/guard"
	"sekali/internal/broker/report"
	"sekali/internal/broker/settings"
	"sekali/internal/broker/shareapi"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/broker/topology"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/health/unread"
	"sekali/internal/metrics"
	"sekali/internal/metrics/telemetry"
	corenode "sekali/internal/node"
	"sekali/internal/share/deadletter"
	"sekali/internal/share/hold"
	"sekali/internal/share/originals"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/internal/web/admin"
	"sekali/meta"
)

// listener is a Listener that is open.
type listener struct {
	cfg  Listener
	ln   net.Listener
	host string // advertised; empty: where the connection came in
	port int32

	inProcess bool // it has no ln: its connections are in memory and come with their identity
	security  listenerSecurity
}

// Server is one running node. The fields of the first group are set by Open and constant from then on; what changes
// while it runs is behind the types it names. Owner: the caller of Open, who calls Serve once and Shutdown once.
type Server struct {
	cfg    Config
	core   *corenode.Node
	store  *store.Store
	meta   meta.MetadataStore
	engine *engine.Engine

	readMirrors MirrorReader // nil: the console shows none

	clusterID  string
	nodeID     int32
	clustered  bool
	epoch      int32 // of this start, told by Metadata for every partition
	metrics    *metrics.Metrics
	clients    *telemetry.Table
	notices    *notice.Board
	openAges   *metrics.OpenAges
	unread     *unread.Watcher
	tails      *tailwatch.Table
	settings   *settings.Live
	admin      *admin.Server
	copies     *copyServer // nil: none can be taken
	log        *slog.Logger
	clk        clock.Clock
	pool       *buf.Pool
	budget     *budget
	strangers  *budget // of frames before a login
	answers    *answers
	audit      *audit.Log // nil: off
	auth       *auth.Store
	authorizer *auth.Authorizer // nil: everybody may do everything
	quotas     *quota.Store
	limiter    *quota.Limiter
	sessions   *fetchsession.Cache
	parkings   parkings
	routes     map[int16]route
	topology   api.Topology
	needs      *topology.Needs // nil on a single node
	guard      *guard.Guard
	shareAPI   *shareapi.Handlers
	coordAPI   *coordapi.Handlers
	adminAPI   *adminapi.Handlers
	reporter   *report.Reporter
	securities []listenerSecurity // of Config.AllListeners, in their order
	listeners  []*listener
	front      *front.Client
	originals  *originals.Checker // under mu; nil before Serve
	letters    *deadletter.Sender
	holds      *hold.Keeper
	heldLists  *hold.Lists
	importing  *queueImport // nil without share groups from Kafka
	web        web

	door          door
	idlers        idlers
	acceptRate    acceptRate
	complaints    api.Complaints
	foreign       foreignFiles
	noEffect      api.LineBudget // of topic settings without effect
	settingsDrift settings.Drift
	protection    protection
	clashes       clashes
	goroutines    sync.WaitGroup // acceptors and connections

	quotasMarked atomic.Bool // the directory lists the feature

	mu        sync.Mutex
	conns     map[*conn]struct{}
	inProcess *listener // nil until Open has assembled the node
	stopping  bool
	stopped   chan struct{} // closed when stopping begins
	sweeper   clock.Timer
}

// Addrs are the addresses served, in the order of Config.Listeners.
func (s *Server) Addrs() []net.Addr {
	out := make([]net.Addr, len(s.listeners))
	for i, l := range s.listeners {
		out[i] = l.ln.Addr()
	}
	return out
}

// Epoch is the leader epoch of this start; 0 on a cluster node.
func (s *Server) Epoch() int32 { return s.epoch }

// AdminAddr is where the admin port listens, nil without one.
func (s *Server) AdminAddr() net.Addr { return s.adminAddr() }

// Image takes what a backup copies.
func (s *Server) Image(ctx context.Context) (corenode.Image, error) { return s.core.Image(ctx) }

// Recovery tells what opening the store found. It may be called at any time.
func (s *Server) Recovery() store.Recovery { return s.store.Recovery() }

// Partitions returns how many logs the node has open.
func (s *Server) Partitions() (n int) {
	for _, t := range s.store.Catalog().ByID {
		for _, l := range t.Partitions {
			if l != nil {
				n++
			}
		}
	}
	return n
}

// Serve accepts connections until Shutdown is called; then it returns nil when the last connection has ended. It is
// called once. A listener that cannot accept for a while (no descriptors left) is told in the log and tried again.
// ErrDirectoryLost: the process must end without Shutdown, which would write to that directory.
func (s *Server) Serve() error { return <-s.Start() }

// Start is Serve in the background. It returns once connections are accepted and the admin port says so. The channel
// gets the result of Serve.
func (s *Server) Start() <-chan error {
	result := make(chan error, 1)
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		result <- nil
		return result
	}
	s.sweeper = s.clk.AfterFunc(sweepEvery, s.sweep)
	s.goroutines.Go(func() { <-s.stopped }) // there may be no listener
	for _, l := range s.listeners {
		s.goroutines.Go(func() { s.acceptAll(l) })
	}
	s.serveWeb()
	s.goroutines.Go(s.letters.Run)
	s.goroutines.Go(watchQueues(s))
	s.goroutines.Go(func() { s.unread.Run(s.stopped) })
	s.goroutines.Go(checkOriginals(s))
	s.goroutines.Go(func() { s.protection.origin.run(s) })
	s.goroutines.Go(func() { s.holds.Run(s.shareAPI.Holder(), s.stopped) })
	s.goroutines.Go(func() { s.heldLists.Run(s.stopped) })
	if s.clustered {
		s.goroutines.Go(func() { closeStuckConns(s) })
	}
	if s.importing != nil {
		s.goroutines.Go(s.importing.run)
	}
	s.mu.Unlock()
	s.adminReady()

	go func() { result <- s.awaitEnd() }()
	return result
}

// awaitEnd returns when the last goroutine of a serving node has ended, or when the node must not go on.
func (s *Server) awaitEnd() error {
	ended := make(chan struct{})
	go func() {
		s.goroutines.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case err := <-s.protection.origin.returned:
		return err
	case <-s.core.Lost():
		if err := s.core.Err(); err != nil {
			return fmt.Errorf("broker: %w", err)
		}
		return fmt.Errorf("%w: %s", ErrDirectoryLost, s.cfg.Store.Dir)
	}
}

// acceptAll takes connections from one listener until it is closed.
func (s *Server) acceptAll(l *listener) {
	pause := acceptPause
	for {
		nc, err := l.ln.Accept()
		switch {
		case err == nil:
			pause = acceptPause
			s.paceAccept()
			s.admit(l, nc)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			// Out of descriptors, or a peer gone before it was accepted: wait and go on.
			s.complaints.Warn("accept failed", "listener", l.cfg.Name, "err", err)
			if !s.sleep(pause) {
				return
			}
			pause = min(2*pause, acceptPauseMax)
		}
	}
}

// sleep waits for d; false: the server stops meanwhile.
func (s *Server) sleep(d time.Duration) bool { return clock.SleepUnless(s.clk, d, s.stopped) }

// admit starts a connection, or refuses it.
func (s *Server) admit(l *listener, nc net.Conn) {
	ip := hostOf(nc.RemoteAddr())
	if !s.enter(l.cfg.Name, ip) {
		s.hangUp(nc)
		return
	}
	c := newConn(s, l, nc, ip)
	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		s.door.leave(ip)
		s.hangUp(nc)
		return
	}
	s.conns[c] = struct{}{}
	s.metrics.ConnOpened()
	s.goroutines.Go(c.read)
	s.goroutines.Go(c.write)
	s.mu.Unlock()
}

func (s *Server) hangUp(nc net.Conn) {
	if err := nc.Close(); err != nil {
		s.log.Debug("close", "err", err)
	}
}

// forget is called by the writer of a connection as the last thing.
func (s *Server) forget(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	c.leave()
	s.clients.Close(c.meter)
	s.metrics.ConnClosed()
}

// open lists the connections there are.
func (s *Server) open() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		out = append(out, c)
	}
	return out
}

// sweep looks over all connections once a second.
func (s *Server) sweep() {
	now, hurry := s.clk.Mono(), s.answers.wanted()
	for _, c := range s.open() {
		c.sweep(now, hurry)
	}
	s.idlers.expire(now)
	s.clients.Gather()
	s.limiter.Sweep()
	s.sessions.Sweep()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopping {
		s.sweeper.Reset(sweepEvery)
	}
}

// ErrDirectoryLost: the data directory, or its lock, was removed, moved or replaced while the server ran. What is
// written from then on would be gone with the process, or get in the way of another daemon.
var ErrDirectoryLost = errors.New("broker: the data directory or the lock in it was removed, moved or replaced")

// Shutdown stops in order: nothing more is accepted or read, parked fetches are answered with what is there, requests
// that were read are answered, then the store is closed with everything flushed, and the next start is told that it
// was. Connections that are not done after five seconds are cut off. When ctx ends before all this Shutdown returns
// its error, and the closing goes on: the directory stays locked meanwhile and is in no worse state than after a
// crash. A cluster node first hands its leaderships to others, for half of ctx's time and 30 seconds at most. It is
// called once.
func (s *Server) Shutdown(ctx context.Context) error {
	s.adminStopping()
	finishUnread(ctx, s)
	if s.clustered {
		s.handOver(ctx)
	}
	s.core.FinishDue(ctx)
	if s.core.Finishing() {
		s.holds.FinishDue(ctx, s.shareAPI.Holder())
		finishQueues(ctx, s)
	}
	return s.stopServing(ctx)
}

// stopServing is Shutdown after the handover.
func (s *Server) stopServing(ctx context.Context) error {
	s.stopWeb(ctx)
	s.letters.Stop(ctx)
	s.mu.Lock()
	s.stopping = true
	close(s.stopped)
	if s.sweeper != nil {
		s.sweeper.Stop()
	}
	s.mu.Unlock()
	s.core.Drain()
	var errs []error
	for _, l := range s.listeners {
		if err := l.ln.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, fmt.Errorf("broker: close listener %s: %w", l.cfg.Name, err))
		}
	}
	for _, c := range s.open() {
		c.drain()
	}
	patience := s.clk.AfterFunc(drainMax, s.cutOff)
	done := make(chan error, 1)
	go func() {
		s.shareAPI.Close()
		// Who waits for a rebalance would wait longer than a stop may take. Transactions go on: their answers are on the
		// way.
		s.engine.CloseGroups()
		s.goroutines.Wait()
		patience.Stop()
		done <- s.release(ctx)
	}()
	select {
	case err := <-done:
		return errors.Join(append(errs, err)...)
	case <-ctx.Done():
		s.cutOff()
		return errors.Join(append(errs, fmt.Errorf("broker: stopping: %w", context.Cause(ctx)))...)
	}
}

// cutOff closes every connection that is still open, and the engine, so that no request waits for it any longer.
func (s *Server) cutOff() {
	for _, c := range s.open() {
		c.close(errStop)
	}
	go s.core.CloseEngine()
}

// release closes what Open opened, in the opposite order; a part that was not opened is nil. ctx bounds the admin port
// alone: no lock is given back before the store is closed.
func (s *Server) release(ctx context.Context) error {
	var errs []error
	keep := func(what string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("broker: close %s: %w", what, err))
		}
	}
	if s.front != nil {
		s.front.Close()
	}
	for _, sec := range s.securities {
		sec.tokens.close()
	}
	keep("socket for copies", s.stopCopies())
	if s.core != nil {
		if err := s.core.Close(ctx); err != nil {
			errs = append(errs, fmt.Errorf("broker: %w", err))
		}
	}
	s.releaseWeb()
	keep("admin port", s.stopAdmin(ctx))
	s.audit.Close()
	return errors.Join(errs...)
}

// advertise splits a listener's advertised address. An empty host is the machine's name, as in Kafka. A wildcard is
// refused: a client cannot connect to it.
func (l *listener) advertise() error {
	if l.cfg.Advertise == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(l.cfg.Advertise)
	if err != nil {
		return fmt.Errorf("broker: listener %s: advertised address: %w", l.cfg.Name, err)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return fmt.Errorf("broker: listener %s: advertised port: %w", l.cfg.Name, err)
	}
	if host == "" {
		if host, err = vfs.Hostname(); err != nil {
			return fmt.Errorf("broker: listener %s: no advertised host, and no name of this machine: %w", l.cfg.Name, err)
		}
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return fmt.Errorf("broker: listener %s: a wildcard cannot be advertised", l.cfg.Name)
	}
	l.host, l.port = host, int32(n)
	if a, ok := l.ln.Addr().(*net.TCPAddr); ok && n == 0 {
		l.port = int32(a.Port)
	}
	return nil
}
