package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.uber.org/zap"

	"sekali/internal/clock"
	"sekali/internal/cluster/metacheck"
	"sekali/meta"
)

const (
	// pause separates attempts that failed at once.
	pause = 5 * time.Millisecond
	// stopWait bounds Close. etcd may be waiting seconds for a silent peer, and its files are safe at any moment.
	stopWait = 2 * time.Second
)

// ErrJoin wraps a failed attempt to join. Nothing was sent under the member's id: remove MemberDir and try again.
var ErrJoin = errors.New("etcd did not join")

// ErrReplaced is the failure of a member that the others have removed.
var ErrReplaced = errors.New("was replaced")

// Store is a running member.
type Store struct {
	cfg     Config
	srv     *etcdserver.EtcdServer
	tls     transport.TLSInfo
	port    *http.Server
	handler atomic.Pointer[http.Handler] // nil until the member runs
	cache   cache
	slots   slots
	gate    gate

	nodes         sync.Map // member id -> node id
	leaderChanges atomic.Int64
	distrust      atomic.Bool   // the cache is to be loaded again
	recheck       chan struct{} // wakes follow to look at distrust
	compactAt     chan int64

	files     *metacheck.Files // at the start; nil for a new member
	client    *http.Client     // for the other members' ports
	tally     metacheck.Tally  // of the cache's latest version; belongs to follow
	sealed    atomic.Int64     // the latest of etcd's revisions that this member has sealed
	marked    atomic.Bool      // this process has put its start key
	verified  atomic.Bool
	rejected  atomic.Uint64 // the member whose snapshot was rejected last
	differing sync.Map      // has the ids of such nodes as keys
	suspect   chan struct{} // wakes audit
	reseal    chan struct{} // wakes compact

	life     context.Context // ends at Close or failure; its cause is what methods return
	end      context.CancelCauseFunc
	failed   chan struct{}
	failOnce sync.Once
	failure  error

	mu     sync.Mutex // the start of calls against Close
	calls  sync.WaitGroup
	closed sync.Once
}

var _ meta.MetadataStore = (*Store)(nil)

// Open starts the member and returns without waiting for a quorum.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if cfg.Peers[cfg.NodeID] == "" {
		return nil, fmt.Errorf("etcd: node %d is not among the members", cfg.NodeID)
	}
	if err := CheckTimers(cfg.Heartbeat, cfg.Election); err != nil {
		return nil, err
	}

	s := &Store{
		cfg: cfg.withDefaults(), failed: make(chan struct{}),
		recheck: make(chan struct{}, 1), compactAt: make(chan int64, 1),
		suspect: make(chan struct{}, 1), reseal: make(chan struct{}, 1),
	}
	if err := s.inspect(); err != nil {
		return nil, s.damaged(err)
	}

	s.life, s.end = context.WithCancelCause(context.Background())
	lg := s.newLogger()
	s.fitDisk()
	if err := s.listen(lg); err != nil {
		s.end(meta.ErrClosed)
		return nil, err
	}

	// etcd's start takes no context, and a fatal error parks the goroutine that meets it.
	done := make(chan error, 1)
	go func() { done <- s.start(lg) }()
	var err error
	select {
	case err = <-done:
	case <-s.failed:
		err = s.failure
	case <-ctx.Done():
		err = ctx.Err()
		s.end(meta.ErrClosed)
		s.awaitStop(done)
	}

	if err != nil {
		s.end(meta.ErrClosed)
		_ = s.port.Close()
		return nil, err
	}
	return s, nil
}

// inspect keeps damaged files from etcd, which would crash on some and trust the rest.
func (s *Store) inspect() (err error) {
	s.files = s.cfg.Files
	if s.files == nil && Exists(s.cfg.Dir) {
		s.files, err = metacheck.Inspect(s.cfg.Dir)
	}
	if s.files != nil {
		s.sealed.Store(s.files.Sealed)
	}
	return err
}

// listen opens the peer port. It responds from the start, so that members which start together do not wait for
// each other's timeouts.
func (s *Store) listen(lg *zap.Logger) (err error) {
	s.tls, err = s.cfg.writeTLS(lg)
	if err != nil {
		return fmt.Errorf("etcd's directory: %w", err)
	}
	s.client, err = newClient(s.tls)
	if err != nil {
		return err
	}

	ln, track, err := listenBounded(s.cfg.Listen, s.tls)
	if err != nil {
		return fmt.Errorf("etcd's port, the one after the peer port: %w", err)
	}

	s.port = &http.Server{
		ConnState:   track,
		ReadTimeout: 5 * time.Minute, ErrorLog: slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if h := s.handler.Load(); h != nil {
				(*h).ServeHTTP(w, r)
			} else {
				http.Error(w, "starting", http.StatusServiceUnavailable)
			}
		}),
	}

	go func() {
		if err := s.port.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			s.fail(fmt.Errorf("etcd's port: %w", err))
		}
	}()
	return nil
}

// start runs the server, or leaves nothing running.
func (s *Store) start(lg *zap.Logger) error {
	fresh := !Exists(s.cfg.Dir)
	srv, err := s.newServer(lg)
	if err != nil && fresh && s.cfg.Member != 0 {
		return fmt.Errorf("%w: %w", ErrJoin, err)
	} else if err != nil {
		return s.damaged(err)
	}

	// The member sends nothing until it is checked. A new one resumes below; any other, as the gate lets each peer in.
	s.srv = srv
	srv.PauseSending()
	routes := router{s: s, diverted: map[uint64]bool{}}
	err = s.load()
	if err != nil {
		err = s.damaged(err)
	} else {
		routes.transport, err = transportOf(srv)
	}
	if err == nil {
		routes.steer()
	}

	s.gate = gate{s: s, transport: routes.transport, peers: map[uint64]*contact{}}
	if !fresh {
		s.gate.shutAll()
	}

	srv.Start()
	if err == nil && fresh {
		err = s.admit()
	} else if err == nil {
		err = s.consultAgain()
	}
	err = errors.Join(err, context.Cause(s.life))
	if err != nil {
		srv.HardStop()
		return err
	}

	handler := s.guard(etcdhttp.NewPeerHandler(lg, srv))
	s.handler.Store(&handler)
	if fresh {
		srv.ResumeSending()
	}

	for _, loop := range []func(){s.follow, s.compact, s.audit, s.reportLeaders, routes.run, s.gate.run} {
		srv.GoAttach(loop)
	}
	srv.GoAttach(s.reserveAhead)
	go s.watchServer()
	return nil
}

func (s *Store) newServer(lg *zap.Logger) (_ *etcdserver.EtcdServer, err error) {
	defer func() {
		if cause := recover(); cause != nil { // etcd panics at some malformed notes of its own, such as its version
			err = fmt.Errorf("%v", cause)
		}
	}()
	s.publish()
	return etcdserver.NewServer(s.cfg.server(lg, s.tls))
}

// admit decides whether a new member may send. One that sends under an id and then loses its files would break raft.
func (s *Store) admit() error {
	if s.cfg.Member != 0 {
		if got := uint64(s.srv.MemberID()); got != s.cfg.Member {
			return fmt.Errorf("%w: a peer still lists member %x in place of %x", ErrJoin, got, s.cfg.Member)
		}
		return nil
	}

	// The first entries add the founders. etcd flushes them before it applies them.
	for s.srv.AppliedIndex() < uint64(len(s.cfg.Peers)) {
		if !s.sleep(s.life, time.Millisecond) {
			return context.Cause(s.life)
		}
	}

	s.srv.Backend().ForceCommit()
	if s.cfg.Created == nil {
		return nil
	}
	return s.cfg.Created()
}

// watchServer notices a server that stops by itself, which it does only when its member was removed.
func (s *Store) watchServer() {
	select {
	case <-s.life.Done():
	case <-s.srv.StoppingNotify():
		if s.life.Err() == nil {
			s.fail(s.replaced())
		}
	}
}

func (s *Store) fail(err error) {
	s.failOnce.Do(func() {
		s.failure = err
		s.end(fmt.Errorf("%w: %w", meta.ErrFailed, err))
		close(s.failed)
	})
}

// Failed is closed when the member can no longer work. The process must then stop.
func (s *Store) Failed() <-chan struct{} { return s.failed }

// Stopped is closed when etcd has closed its files, which can be after Close has returned.
func (s *Store) Stopped() <-chan struct{} { return s.srv.StopNotify() }

// Err is the reason of Failed, or nil.
func (s *Store) Err() error {
	select {
	case <-s.failed:
		return s.failure
	default:
		return nil
	}
}

// Close stops the member without moving its leadership. It may be called more than once.
func (s *Store) Close() error {
	s.closed.Do(func() {
		s.mu.Lock()
		s.end(meta.ErrClosed)
		s.mu.Unlock()
		_ = s.port.Close()

		done := make(chan error, 1)
		go func() {
			s.calls.Wait()
			s.srv.HardStop()
			done <- nil
		}()
		s.awaitStop(done)
	})
	return nil
}

func (s *Store) awaitStop(done <-chan error) {
	late := make(chan struct{})
	defer s.cfg.Clock.AfterFunc(stopWait, func() { close(late) }).Stop()
	select {
	case err := <-done:
		s.cfg.Log.Debug("etcd has stopped", "err", err)
	case <-late:
		s.cfg.Log.Debug("etcd is still stopping")
	}
}

// enter begins a call that Close waits for. The context it returns also ends with the store.
func (s *Store) enter(ctx context.Context) (context.Context, func(), error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ended(ctx); err != nil {
		return nil, nil, err
	}

	s.calls.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.life, cancel)
	return ctx, func() {
		stop()
		cancel()
		s.calls.Done()
	}, nil
}

// ended is why a call cannot go on, or nil.
func (s *Store) ended(ctx context.Context) error {
	if err := context.Cause(s.life); err != nil {
		return err
	}
	return ctx.Err()
}

func (s *Store) sleep(ctx context.Context, d time.Duration) bool {
	return clock.SleepUnless(s.cfg.Clock, d, ctx.Done())
}
