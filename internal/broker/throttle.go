package broker

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/metrics"
	"sekali/internal/vfs"
	"sekali/internal/wire"
)

// How quotas act on connections and requests. A request to which none applies has no session in its slot.

const (
	// clientIDAt is where the length of the client id stands in a request.
	clientIDAt = 8

	// waitingAllowance bounds the request time of a handler that mostly waits, for a flush or for other nodes.
	waitingAllowance = 200 * time.Microsecond
)

var errConnectionRate = errors.New("broker: connection_creation_rate exceeded")

func (s *Server) limitsConnections() bool {
	return s.limiter.Active() && !s.cfg.Quotas().ConnectionsSuspended
}

// awaitConnectionQuota holds a new connection back while its address connects too often. An error closes it.
func (c *conn) awaitConnectionQuota() error {
	if !c.s.limitsConnections() || c.lis.inProcess {
		return nil
	}

	wait, admitted := c.s.limiter.Connect(c.ip)
	if wait > 0 && !clock.SleepUnless(c.s.clk, wait, c.ctx.Done()) {
		return context.Cause(c.ctx)
	}
	if !admitted {
		c.s.rejectedForRate(c.lis.cfg.Name, c.ip)
		return errConnectionRate
	}
	return nil
}

// withinConnectionQuota admits or rejects an HTTP connection at once: its one acceptor cannot wait for an address.
func (s *Server) withinConnectionQuota(listener, ip string) bool {
	if !s.limitsConnections() {
		return true
	}
	_, admitted := s.limiter.Connect(ip)
	if !admitted {
		s.rejectedForRate(listener, ip)
	}
	return admitted
}

func (s *Server) rejectedForRate(listener, ip string) {
	s.metrics.ConnRefused(metrics.RefusedRate)
	s.complaints.Warn("connection refused", "remote", ip, "listener", listener, "limit", string(metrics.RefusedRate))
}

// throttle waits until the request that h announces may be read, and returns the session that it is charged to, or
// nil. Nothing of the request is held meanwhile. Reader only.
func (c *conn) throttle(h wire.Head) (*quota.Session, error) {
	who := c.ident.Load()
	if who == nil || who.Name == api.OwnerPrincipal || h.Key == wire.KeySASLHandshake ||
		h.Key == wire.KeySASLAuthenticate {
		return nil, nil
	}

	id, err := c.peekClientID(h)
	if err != nil {
		return nil, err
	}

	q := c.quota.Load()
	if q == nil {
		// Connections in memory are shared and have deadlines, so an HTTP caller waits before a call, not within it.
		q = c.s.limiter.NewSession(c.lis.inProcess)
		q.Throttled = c.noteThrottle
		c.quota.Store(q)
		context.AfterFunc(c.ctx, q.Close)
	}
	if !q.Identify(strings.TrimPrefix(who.Name, "User:"), id) {
		return nil, nil
	}

	produced := 0
	if h.Key == wire.KeyProduce {
		produced = h.Size
	}
	if !q.Admit(produced, c.ctx.Done()) {
		return nil, context.Cause(c.ctx)
	}
	return q, nil
}

// peekClientID returns the next request's client id. It is valid until the next read.
func (c *conn) peekClientID(h wire.Head) ([]byte, error) {
	const from = clientIDAt + 2
	c.frameEnds.Store(int64(c.s.clk.Mono() + frameGrace))
	defer c.frameEnds.Store(0)
	b, err := c.br.Peek(min(h.Size, from))
	if err != nil || len(b) < from {
		return nil, err
	}

	end := min(h.Size, from+max(int(int16(binary.BigEndian.Uint16(b[clientIDAt:]))), 0))
	if end > c.br.Size() { // once for a connection: no id is longer
		c.br = bufio.NewReaderSize(c.br, from+math.MaxInt16)
	}
	if b, err = c.br.Peek(end); err != nil {
		return nil, err
	}
	return b[from:], nil
}

// throttledLately reports whether the connection has been silent for less than the idle time since a throttle ended.
// A muted connection is not read, so its socket is asked whether the client is still there.
func (c *conn) throttledLately(now time.Duration) bool {
	q := c.quota.Load()
	return q != nil && now-q.HeldUntil() <= c.s.cfg.IdleMax && !vfs.Broken(c.raw)
}

// beginTiming starts the request time of a slot that has a session.
func (s *slot) beginTiming(routes map[int16]route) {
	allowance := time.Hour
	if routes[s.hdr.Key].is(mostlyWaits) {
		allowance = waitingAllowance
	}
	s.quota.Begin(allowance)
}

// setThrottle gives the response of a slot that has a session its throttle time.
func (s *slot) setThrottle() {
	if resp, ok := s.msg.(kmsg.SetThrottleResponse); ok {
		resp.SetThrottle(s.quota.Throttle(s.hdr.Key == wire.KeyProduce))
	}
}

// withheld charges a Fetch that has a session for what it has read. If its quota is overdrawn, withheld sends an empty
// response and returns true.
func (f *fetch) withheld() bool {
	total := 0
	for i := range f.parts {
		// An event stream waits with a Fetch that asks for no bytes of any partition, and then reads the records again.
		if !f.c.lis.inProcess || f.wants[i].BytesMax > 0 {
			total += f.parts[i].bytes
		}
	}

	send, ms := f.slot.quota.Fetched(total)
	f.answer.ThrottleMs = max(ms, f.slot.quota.Throttle(false))
	if send {
		return false
	}

	for i := range f.parts {
		f.parts[i].bytes = 0
	}
	session := int32(0)
	if f.cx.Sess != nil {
		session, _ = f.cx.Changed(nil, nil)
	}
	f.send(0, session)
	return true
}
