package peer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/clock"
	"sekali/internal/cluster/names"
)

// Guest stands for the id of a process that has none yet, or has not told it.
const Guest int32 = -1

// poolBytes is the budget of a TCP's own pool, which keeps a quarter of that for reuse. That is as much as a leader may
// send ahead. With less, frames under a heavy load need new memory.
const poolBytes = 256 << 20

// Config describes one node's end of the network.
type Config struct {
	NodeID int32    // a Guest knows only calls by address
	Nodes  []string // host:port of every founder, node 1 first; until the founding all must have the same text
	Keys   *Keys
	// Members, if it has addresses, takes the place of Nodes.
	Members Members

	// Listener is closed with the TCP; nil listens at the node's own address. Its IP address is the source of
	// outgoing connections.
	Listener net.Listener
	Clock    clock.Clock     // nil: the real one
	Names    *names.Resolver // nil: one of its own
	Pool     *buf.Pool       // for what is received; nil: one of its own
	Logger   *slog.Logger    // nil: none
	Silence  time.Duration   // a connection on which nothing arrives for so long is broken; 0: 2 s
}

// TCP is the Net between processes.
type TCP struct {
	cfg         Config
	tls         *tls.Config
	list        string
	incarnation int64
	dir         atomic.Pointer[directory]
	ctx         context.Context
	cancel      context.CancelFunc
	wg          sync.WaitGroup

	handler atomic.Pointer[Handler]
	serve   atomic.Pointer[func(context.Context, int32, []byte) []byte]

	mu        sync.Mutex
	strangers []net.Conn // accepted and not yet authenticated, oldest first
	warned    map[warning]time.Duration
}

var _ Net = (*TCP)(nil)

// Open listens on the peer port. It responds to hellos at once, to calls after Serve, and has links after Listen.
func Open(cfg Config) (*TCP, error) {
	if len(cfg.Members.Addrs) == 0 {
		cfg.Members.Addrs = map[int32]string{}
		for i, addr := range cfg.Nodes {
			cfg.Members.Addrs[int32(i+1)] = addr
		}
	}

	own := cfg.Members.Addrs[cfg.NodeID]
	guest := cfg.NodeID == Guest && cfg.Listener != nil && len(cfg.Members.Addrs) == 0
	if own == "" && !guest {
		return nil, fmt.Errorf("%w: %d is no position in a list of %d nodes; --node counts from 1",
			ErrNodeID, cfg.NodeID, len(cfg.Members.Addrs))
	}
	if cfg.Keys.public {
		if err := onlyLoopback(cfg); err != nil {
			return nil, err
		}
	}

	if cfg.Listener == nil {
		var err error
		cfg.Listener, err = net.Listen("tcp", own)
		if err != nil {
			return nil, fmt.Errorf("opening the peer port of node %d: %w; check that --node is this machine's position "+
				"in --cluster, and that no other process runs as that node", cfg.NodeID, err)
		}
	}

	if cfg.Clock == nil {
		cfg.Clock = clock.Real()
	}
	if cfg.Pool == nil {
		cfg.Pool = buf.New(poolBytes)
	}
	cfg.Names = cmp.Or(cfg.Names, names.New(cfg.Clock))
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Silence = cmp.Or(cfg.Silence, defaultSilence)

	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	t := &TCP{
		cfg: cfg, tls: cfg.Keys.TLS(), list: strings.Join(cfg.Nodes, ","), warned: map[warning]time.Duration{},
		incarnation: int64(binary.BigEndian.Uint64(random[:])>>1 | 1), // never 0, which stands for none
	}

	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.dir.Store(&directory{})
	t.SetMembers(cfg.Members)
	t.wg.Go(t.accept)
	return t, nil
}

func onlyLoopback(cfg Config) error {
	addrs := slices.Collect(maps.Values(cfg.Members.Addrs))
	if cfg.Listener != nil {
		addrs = append(addrs, cfg.Listener.Addr().String())
	}
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		ips, err := net.LookupIP(host)
		if err != nil || slices.ContainsFunc(ips, func(ip net.IP) bool { return !ip.IsLoopback() }) {
			return fmt.Errorf("%q is not a loopback address, so the cluster needs a secret: make one with `sekali cluster "+
				"secret` and give it to every node in SEKALI_CLUSTER_SECRET or --cluster-secret-file", addr)
		}
	}
	return nil
}

// Close ends all connections and waits for the Handler and the calls that are running.
func (t *TCP) Close() error {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()

	err := t.cfg.Listener.Close()
	t.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Incarnation tells this process from others that had or will have its node id.
func (t *TCP) Incarnation() int64 { return t.incarnation }

// Listen starts the links.
func (t *TCP) Listen(h Handler) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil || !t.handler.CompareAndSwap(nil, &h) {
		return
	}
	t.dialAll(t.dir.Load().sorted())
}

// Send implements Net.
func (t *TCP) Send(to int32, m Message) {
	lane, release := beatsOut, (func())(nil)
	if r, ok := m.(*Replication); ok {
		lane, release = link, r.Release
	}

	if r := t.remote(to); r != nil {
		if c := r.conns[lane].Load(); c != nil && c.send(m, release) {
			return
		}
	}
	if release != nil {
		release()
	}
}

// Serve sets the function that responds to other nodes' calls. It may block; its context ends at Close.
func (t *TCP) Serve(fn func(ctx context.Context, from int32, request []byte) (response []byte)) {
	t.serve.Store(&fn)
}

// Call sends a request of up to 1 MiB to another node, on a connection of its own, and waits for the response until
// ctx ends. The error wraps ErrSecret, ErrList, ErrNodeID, ErrLevel, ErrRemoved or ErrNotReady, or else is the
// network's.
func (t *TCP) Call(ctx context.Context, to int32, request []byte) ([]byte, error) {
	r := t.remote(to)
	if r == nil {
		return nil, fmt.Errorf("%w: %d is not another node of this cluster", ErrNodeID, to)
	}
	return r.call(ctx, forCall, request)
}

// CallAt is Call to whichever node or guest is at an address. The receiver is not told the sender's id: it gets Guest.
func (t *TCP) CallAt(ctx context.Context, addr string, request []byte) ([]byte, error) {
	r := &remote{t: t}
	r.at.Store(&addr)
	return r.call(ctx, forGuest, request)
}

func (r *remote) call(ctx context.Context, why purpose, request []byte) ([]byte, error) {
	if len(request) > callMax {
		return nil, fmt.Errorf("%w: a request of %d bytes is past the limit of %d", ErrFrame, len(request), callMax)
	}

	c, _, err := r.dial(ctx, why)
	if ctx.Err() != nil && (errors.Is(err, ErrSilent) || errors.As(err, new(*net.DNSError))) {
		return nil, fmt.Errorf("%w: %w", ctx.Err(), err)
	} else if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	defer c.finish()
	defer context.AfterFunc(ctx, c.sock.abort)()

	var response *call
	err = c.write(&call{string(request)})
	if err == nil {
		response, err = expect[*call](c)
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return []byte(response.body), nil
}

// Connected reports whether a link or heartbeats connect this node to another.
func (t *TCP) Connected(id int32) bool {
	r := t.remote(id)
	return r != nil && r.connected()
}

// LinkStats describes the link to one peer. Sent, Received and Queued are bytes.
type LinkStats struct {
	Peer                           int32
	Up                             bool
	Breaks, Sent, Received, Queued int64
}

// Stats describes the links, by peer.
func (t *TCP) Stats() []LinkStats {
	var all []LinkStats
	for _, r := range t.dir.Load().sorted() {
		s := LinkStats{Peer: r.id, Breaks: r.breaks.Load(), Sent: r.traffic.sent.Load(), Received: r.traffic.received.Load()}
		if c := r.conns[link].Load(); c != nil {
			c.mu.Lock()
			s.Up, s.Queued = c.err == nil, c.queued
			c.mu.Unlock()
		}
		all = append(all, s)
	}
	return all
}

type warning struct {
	peer  int32 // Guest: unknown
	cause error
}

// warn logs a mismatch, at most once a minute for each peer and cause.
func (t *TCP) warn(peer int32, err error) {
	if cause := mismatch(err); cause != nil && t.due(warning{peer, cause}) {
		t.cfg.Logger.Warn("peer rejected", "error", err)
	}
}

// due lets a warning through once a minute.
func (t *TCP) due(key warning) bool {
	now := t.cfg.Clock.Mono()
	t.mu.Lock()
	defer t.mu.Unlock()
	due := now >= t.warned[key]
	if due {
		t.warned[key] = now + time.Minute
	}
	return due
}

// wrap makes a conn that ends with t.
func (t *TCP) wrap(raw net.Conn, side func(net.Conn, *tls.Config) *tls.Conn) *conn {
	c := &conn{
		sock: &socket{Conn: raw}, wake: make(chan struct{}, 1), closed: make(chan struct{}), done: make(chan struct{}),
	}
	c.tls = side(c.sock, t.tls)
	c.decoder = decoder{r: c.tls, pool: t.cfg.Pool, limits: smallLimits}
	c.unhook = context.AfterFunc(t.ctx, func() { _ = raw.Close() })
	return c
}

func (t *TCP) hello(to int32) *hello {
	dir, lowest := t.dir.Load(), int32(levelMin)
	if t.cfg.NodeID == Guest {
		lowest = guestLevelMin
	}
	return &hello{
		level: Level, levelMin: lowest, from: max(t.cfg.NodeID, 0), to: to, incarnation: t.incarnation, list: t.list,
		cluster: dir.Cluster,
	}
}
