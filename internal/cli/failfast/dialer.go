// Package failfast keeps a command from waiting for a frozen node.
//
// A cluster lists such a node until it is fenced, and the node's system still accepts connections. A Kafka client would
// choose it for any request, and wait. But every connection begins with a handshake, and sends its first request only
// after the response. A connection that is given up before then has changed nothing, so the client can safely turn to
// another node, even with a request that must not be repeated. That is the work of Dialer.
//
// A node can also freeze with a request under way. Watch ends that wait, for clients whose requests may be repeated.
package failfast

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

const (
	// grace is how long a node may take for its first bytes, beyond slowFactor times as long as the quickest took.
	grace      = 500 * time.Millisecond
	slowFactor = 4
	// missesMax ends the doubling of that limit. From then on only the client's own limits apply.
	missesMax = 3
)

// Dialer fails a connection whose node stays silent although another has responded. The node's next connections fail
// at once for a while, and then get twice the time, so a node that is only slow is reached in the end. Any goroutine
// may use it.
type Dialer struct {
	Clock   clock.Clock
	Timeout time.Duration      // of the connect, with the TLS handshake
	TLS     func() *tls.Config // is asked for each connection; nil: none

	mu    sync.Mutex
	nodes map[string]*node // by address
}

// node is what the connections to one address have shown.
type node struct {
	took       time.Duration // until the first bytes of the latest response; 0: there was none
	misses     int           // since then
	avoidUntil time.Duration
}

// Dial is for kgo.Dialer. The error for a silent node is a timeout of the operation "dial", also if a Read returns it.
func (d *Dialer) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	limit, avoided := d.limitFor(addr)
	if avoided {
		return nil, silent(addr)
	}

	ctx, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()
	c := &conn{dialer: d, addr: addr, began: d.Clock.Mono(), limit: limit}
	if err := c.connect(ctx, network); err != nil {
		return nil, err
	}
	if d.TLS == nil {
		return c, nil
	}

	config := d.TLS().Clone()
	if host, _, err := net.SplitHostPort(addr); err == nil && config.ServerName == "" {
		config.ServerName = host
	}
	secured := tls.Client(c, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	return secured, nil
}

// limitFor returns how long a new connection may stay silent, and whether the node is avoided for now. The limit is 0
// if no other node is known to respond, or after missesMax misses.
func (d *Dialer) limitFor(addr string) (limit time.Duration, avoided bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	own := d.node(addr)

	var quickest time.Duration
	for _, n := range d.nodes {
		if n != own && n.took > 0 && (quickest == 0 || n.took < quickest) {
			quickest = n.took
		}
	}
	if quickest == 0 || own.misses >= missesMax {
		return 0, false
	}
	return (grace + slowFactor*max(quickest, own.took)) << own.misses, d.Clock.Mono() < own.avoidUntil
}

// node returns the entry of an address, and creates it if need be; under mu.
func (d *Dialer) node(addr string) *node {
	if d.nodes == nil {
		d.nodes = map[string]*node{}
	}
	if d.nodes[addr] == nil {
		d.nodes[addr] = new(node)
	}
	return d.nodes[addr]
}

func (d *Dialer) responded(addr string, took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	*d.node(addr) = node{took: max(took, 1)}
}

func (d *Dialer) missed(addr string, limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, now := d.node(addr), d.Clock.Mono()
	if now >= n.avoidUntil { // connections that fail together count once
		n.misses++
		n.avoidUntil = now + 2*limit
	}
}

// conn is a socket that is closed if its first bytes are late.
type conn struct {
	*net.TCPConn
	dialer       *Dialer
	addr         string
	began, limit time.Duration
	greeted      atomic.Bool
}

func (c *conn) connect(ctx context.Context, network string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	late := c.watch(cancel)
	nc, err := new(net.Dialer).DialContext(ctx, network, c.addr)
	if late() {
		if err == nil {
			_ = nc.Close()
		}
		return silent(c.addr)
	}

	c.TCPConn, _ = nc.(*net.TCPConn)
	return err
}

func (c *conn) Read(b []byte) (int, error) {
	if c.greeted.Swap(true) {
		return c.TCPConn.Read(b)
	}

	late := c.watch(func() { _ = c.Close() })
	n, err := c.TCPConn.Read(b)
	if late() {
		return 0, silent(c.addr)
	}
	if n > 0 {
		c.dialer.responded(c.addr, c.dialer.Clock.Mono()-c.began)
	}
	return n, err
}

// watch calls abort at the limit. late ends the watch, and reports whether that has happened.
func (c *conn) watch(abort func()) (late func() bool) {
	if c.limit == 0 {
		return func() bool { return false }
	}

	clk := c.dialer.Clock
	timer := clk.AfterFunc(c.began+c.limit-clk.Mono(), abort)
	return func() bool {
		if timer.Stop() {
			return false
		}
		c.dialer.missed(c.addr, c.limit)
		return true
	}
}

func silent(addr string) error { return &net.OpError{Op: "dial", Net: "tcp", Err: silence(addr)} }

// silence is a net.Error on which a client tries again.
type silence string

func (s silence) Error() string { return string(s) + " does not respond" }
func (silence) Timeout() bool   { return true }
func (silence) Temporary() bool { return true }
