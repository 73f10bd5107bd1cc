package broker

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/base/stall"
	"sekali/internal/metrics"
	"sekali/internal/vfs"
)

const (
	// yieldAfter is how long a connection must have been idle to make way for a new one. Members of groups send their
	// heartbeats more often.
	yieldAfter = 10 * time.Second

	// strangersMax: while so many connections have not logged in, none that has makes way. Otherwise a client without
	// credentials could push out everybody who pauses.
	strangersMax = 64
)

// sweep closes the connection if it is idle, or if its peer is too slow to send a frame or to take an answer. hurry:
// others wait for the memory of answers.
func (c *conn) sweep(now time.Duration, hurry bool) {
	late := func(at *atomic.Int64) bool {
		t := at.Load()
		return t != 0 && int64(now) > t
	}
	stalled := func(limit string) {
		c.s.complaints.Warn("peer too slow, connection closed", "remote", c.remote, "listener", c.lis.cfg.Name,
			"limit", limit)
		c.close(errStall)
	}

	moving := c.moving(now)
	switch {
	case moving && !hurry && !c.s.budget.usedUp(): // a slow link harms nobody
	case late(&c.writeEnds) && !moving && vfs.BackedUp(c.raw):
		stalled("sekali.write.timeout.ms")
	case late(&c.frameEnds) && c.ident.Load() == nil:
		stalled("the fixed time for a TLS handshake or a step of the login")
	case late(&c.frameEnds):
		stalled("the time to send a request, which is shorter while queued.max.request.bytes is used up")
	case hurry && late(&c.listing.ends):
		stalled("queued.max.request.bytes")
	case c.idleFor(c.s.cfg.IdleMax, now):
		c.close(errIdle)
	case c.offsets.mayHang(c, now):
		c.s.log.Debug("connection closed to wake a producer that is silent after AddOffsetsToTxn", "remote", c.remote)
		c.close(errIdle)
	}
}

// moving reports whether a client that has logged in makes progress with a request or a response.
func (c *conn) moving(now time.Duration) bool {
	switch {
	case c.ident.Load() == nil:
	case c.writeEnds.Load() != 0:
		return c.transfer.Moving(c.raw, now, c.s.cfg.WriteTimeout)
	case c.frameEnds.Load() != 0:
		return c.transfer.Moving(c.raw, now, frameGrace)
	}
	c.transfer = stall.Meter{}
	return false
}

// idleFor reports whether the connection has had no request under way for longer than d.
func (c *conn) idleFor(d, now time.Duration) bool {
	return now-time.Duration(c.active.Load()) > d && c.slots.idle() && c.frameEnds.Load() == 0 && !c.throttledLately(now)
}

// leave gives the connection's place back. It may be called twice.
func (c *conn) leave() {
	if !c.lis.inProcess {
		c.left.Do(func() { c.s.door.leave(c.ip) })
	}
}

// enter counts a new connection, or logs why it is refused. At a limit for the whole node an idle connection makes way,
// so that clients which leak connections lock out neither others nor the operator who would raise the limit.
func (s *Server) enter(listener, ip string) bool {
	conf := s.settings.Current()
	try := func() (metrics.Refusal, bool) {
		return s.door.enter(ip, conf.ConnsMax, conf.ConnsMaxFrom(ip), s.store.ConnsMax())
	}

	why, ok := try()
	for !ok && why != metrics.RefusedPerIP {
		remote, closed := s.web.gate.CloseIdle(yieldAfter)
		if !closed {
			remote, closed = s.idlers.closeOne(s.clk.Mono(), s.open)
		}
		if !closed {
			break
		}
		s.complaints.Warn("idle connection closed for a new one", "remote", remote, "limit", string(why))
		why, ok = try()
	}

	if !ok {
		s.metrics.ConnRefused(why)
		s.complaints.Warn("connection refused", "remote", ip, "listener", listener, "limit", string(why))
	}
	return ok
}

// idlers are the connections that may make way. They are listed once a second at the most, so that a flood of new
// connections stays cheap. Any goroutine may use it.
type idlers struct {
	mu      sync.Mutex
	expires time.Duration
	queue   []idler // the longest idle first
}

type idler struct {
	*conn
	since int64
}

// closeOne closes the connection that has been idle longest, and returns its address.
func (q *idlers) closeOne(now time.Duration, open func() []*conn) (remote string, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now >= q.expires {
		q.queue, q.expires = listIdlers(open(), now), now+sweepEvery
	}

	for len(q.queue) > 0 {
		c := q.queue[0]
		q.queue = q.queue[1:]

		// The list may be a second old, and the connection may have become active since.
		if !c.closed.Load() && c.idleFor(yieldAfter, now) {
			c.close(errIdle)
			c.leave()
			return c.remote, true
		}
	}
	return "", false
}

// expire drops an outdated list, which would keep closed connections in memory.
func (q *idlers) expire(now time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now >= q.expires {
		q.queue = nil
	}
}

func listIdlers(open []*conn, now time.Duration) []idler {
	var strangers, known []idler
	for _, c := range open {
		switch {
		case c.lis.inProcess:
		case c.worker.Load() && !c.idleFor(c.s.settings.LongestLock(), now):
			// It is silent while it works, and a session that is cut off hands its records to others.
		case c.ident.Load() == nil:
			strangers = append(strangers, idler{c, c.active.Load()})
		case c.idleFor(yieldAfter, now):
			known = append(known, idler{c, c.active.Load()})
		}
	}

	bySince := func(a, b idler) int { return cmp.Compare(a.since, b.since) }
	slices.SortFunc(strangers, bySince)
	slices.SortFunc(known, bySince)
	// Each of the known may give its place to a stranger before the next list is made.
	return append(strangers, known[:min(len(known), max(strangersMax-len(strangers), 0))]...)
}
