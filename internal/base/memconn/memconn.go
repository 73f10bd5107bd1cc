// Package memconn is a connection in memory. Unlike net.Pipe it buffers small messages, as a socket does, so that both
// ends may write before either reads. A large one waits for the reader, and is copied only once.
package memconn

import (
	"io"
	"net"
	"os"
	"sync"
	"time"

	"sekali/internal/clock"
)

// bufferMax is how many bytes may wait in one direction.
const bufferMax = 64 << 10

// Addr names one end as HOST:PORT.
type Addr string

// Network returns "memory".
func (Addr) Network() string { return "memory" }

// String returns the address.
func (a Addr) String() string { return string(a) }

// Pipe returns two connected ends with these local addresses.
func Pipe(a, b Addr) (net.Conn, net.Conn) {
	ab, ba := newFlow(), newFlow()
	return &conn{in: ba, out: ab, local: a, remote: b}, &conn{in: ab, out: ba, local: b, remote: a}
}

// side is the reader or the writer of a flow.
type side struct {
	closed, late bool
	timer        clock.Timer
	deadlines    int // how many were set; a timer of an earlier one does nothing
}

// flow is one direction.
type flow struct {
	writing sync.Mutex // keeps the bytes of one Write together

	mu             sync.Mutex
	changed        sync.Cond
	buf            []byte
	read           int // bytes of buf
	reader, writer side
	posted         *post // of a Read that waits
}

// post is the memory of a Read, which a Write fills itself.
type post struct {
	into []byte
	n    int
}

func newFlow() *flow {
	f := new(flow)
	f.changed.L = &f.mu
	return f
}

func (f *flow) setDeadline(s *side, t time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.closed {
		return net.ErrClosed
	}

	s.disarm()
	s.late = false
	if t.IsZero() {
		return nil
	}

	wall := clock.Real()
	left := t.Sub(time.UnixMilli(wall.Wall()))
	nth := s.deadlines
	s.late = left < time.Millisecond // the clock counts whole milliseconds
	if s.late {
		f.changed.Broadcast()
		return nil
	}

	s.timer = wall.AfterFunc(left, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		s.late = s.late || s.deadlines == nth
		f.changed.Broadcast()
	})
	return nil
}

func (s *side) disarm() {
	s.deadlines++
	if s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}

func (f *flow) close(s *side) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s.disarm()
	s.closed = true
	f.changed.Broadcast()
}

type conn struct {
	in, out       *flow
	local, remote Addr
}

// Read returns what the other end wrote before it closed, and then io.EOF.
func (c *conn) Read(p []byte) (int, error) {
	f := c.in
	f.mu.Lock()
	defer f.mu.Unlock()

	var mine *post
	defer func() {
		if f.posted == mine {
			f.posted = nil
		}
	}()

	for {
		switch {
		case mine != nil && mine.n > 0:
			return mine.n, nil
		case f.reader.closed:
			return 0, net.ErrClosed
		case f.reader.late:
			return 0, os.ErrDeadlineExceeded
		case f.read < len(f.buf) || len(p) == 0:
			n := copy(p, f.buf[f.read:])
			f.read += n
			if f.read == len(f.buf) {
				f.buf, f.read = f.buf[:0], 0
				f.changed.Broadcast()
			}
			return n, nil
		case f.writer.closed:
			return 0, io.EOF
		case f.posted == nil:
			// Nothing is buffered, so offer p for the next Write to fill.
			mine = &post{into: p}
			f.posted = mine
			f.changed.Broadcast()
		}
		f.changed.Wait()
	}
}

func (c *conn) Write(p []byte) (n int, err error) {
	f := c.out
	f.writing.Lock()
	defer f.writing.Unlock()

	f.mu.Lock()
	defer f.mu.Unlock()

	for {
		switch {
		case f.writer.closed:
			return n, net.ErrClosed
		case f.reader.closed:
			return n, io.ErrClosedPipe
		case f.writer.late:
			return n, os.ErrDeadlineExceeded
		}

		// A waiting Read gets the bytes directly, unless earlier ones are still buffered.
		if to := f.posted; to != nil && len(f.buf) == 0 && n < len(p) {
			to.n = copy(to.into, p[n:])
			f.posted = nil
			n += to.n
			f.changed.Broadcast()
		}

		// The rest is buffered only if all of it fits. Otherwise it waits for a Read, and is copied once.
		if rest := p[n:]; len(rest) > 0 && len(f.buf)+len(rest) <= bufferMax {
			f.buf = append(f.buf, rest...)
			n = len(p)
			f.changed.Broadcast()
		}

		if n == len(p) {
			return n, nil
		}
		f.changed.Wait()
	}
}

func (c *conn) Close() error {
	c.in.close(&c.in.reader)
	c.out.close(&c.out.writer)
	return nil
}

// HungUp reports whether nc is an end of a Pipe whose other end is closed, even if its last bytes are unread.
func HungUp(nc net.Conn) bool {
	c, is := nc.(*conn)
	if !is {
		return false
	}

	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	return c.in.writer.closed
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetReadDeadline(t time.Time) error  { return c.in.setDeadline(&c.in.reader, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.out.setDeadline(&c.out.writer, t) }

func (c *conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}
