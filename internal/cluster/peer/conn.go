package peer

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
)

const (
	inlineMax = 1 << 10   // a payload up to this size is copied into the queue: cheaper than a TLS record of its own
	writeSize = 256 << 10 // bytes encrypted before a system call, so that the receiver works meanwhile
	readSize  = 128 << 10
	keepMax   = 1 << 20 // the largest queue buffer that is kept for reuse
)

var (
	errSilent  = errors.New("the peer is silent")
	errBacklog = errors.New("the peer does not take what is sent")
)

// conn is one TLS connection. The hellos and a call are written directly; after that, run writes what send queues.
type conn struct {
	sock    *socket
	tls     *tls.Conn
	decoder decoder
	unhook  func() bool // from the end of the TCP
	traffic *traffic

	wake   chan struct{}
	closed chan struct{}
	done   chan struct{} // the Handler has been told all about this connection
	wrote  atomic.Bool

	mu     sync.Mutex
	err    error // why it was closed
	codec  codec
	queue  queue
	queued int64 // bytes in queue and with the writer
	giant  int64 // of those, the largest frame: it is no backlog, so that any batch passes
}

// queue is frames to be written: inline, with payloads put in between.
type queue struct {
	inline   []byte
	payloads []insertion
	releases []func()
	size     int64
}

type insertion struct {
	at   int
	data []byte
}

type traffic struct{ sent, received atomic.Int64 }

func (c *conn) write(m Message) error {
	frame, err := Encode(m)
	if err == nil {
		_, err = c.tls.Write(frame)
	}
	return err
}

// expect reads a message that must be a T.
func expect[T Message](c *conn) (T, error) {
	m, err := c.decoder.next()
	got, ok := m.(T)
	if err == nil && !ok {
		err = fmt.Errorf("%w: kind %d out of turn", ErrFrame, m.kind())
	}
	return got, err
}

// close ends the connection, and returns the first reason that was given for it.
func (c *conn) close(why error) error {
	c.mu.Lock()
	first := c.err == nil
	if first {
		c.err = why
	}
	why = c.err
	c.mu.Unlock()

	if first {
		close(c.closed)
		c.sock.abort()
		c.unhook()
	}
	return why
}

// finish closes a connection that never ran, and lets what was written arrive.
func (c *conn) finish() {
	_ = c.sock.Close()
	c.unhook()
}

// send queues m, and reports whether the queue has taken over release.
func (c *conn) send(m Message, release func()) (kept bool) {
	c.mu.Lock()
	err := c.err
	if err == nil {
		kept, err = c.enqueue(m, release)
	}
	c.mu.Unlock()

	if err != nil {
		_ = c.close(err)
		return false
	}
	c.signal()
	return kept
}

func (c *conn) enqueue(m Message, release func()) (kept bool, err error) {
	if c.queued-c.giant > QueueMax {
		return false, errBacklog
	}

	q := &c.queue
	before := len(q.inline)
	q.inline, err = c.codec.encode(q.inline, m)
	if err != nil {
		return false, err
	}

	size := int64(len(q.inline)-before) + c.codec.outBytes
	q.size += size
	c.queued += size
	c.giant = max(c.giant, size)

	// Small payloads are copied. A large one stays the sender's memory until it is written, so its release has to wait.
	for _, p := range c.codec.out {
		if len(p) <= inlineMax {
			q.inline = append(q.inline, p...)
		} else {
			q.payloads = append(q.payloads, insertion{len(q.inline), p})
			kept = true
		}
	}
	clear(c.codec.out)

	if kept && release != nil {
		q.releases = append(q.releases, release)
	}
	return kept, nil
}

func (c *conn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// run passes on what arrives until the connection ends, and returns why it did. All that was queued is released by
// then.
func (c *conn) run(clk clock.Clock, silence time.Duration, bulk bool, got func(Message)) error {
	c.sock.cork()
	if bulk {
		c.sock.in = bufio.NewReaderSize(c.sock.Conn, readSize)
		c.decoder.limits = linkLimits
	}

	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(c.writeQueued)
	wg.Go(func() { c.watch(clk, silence) })

	for {
		m, err := c.decoder.next()
		if err != nil {
			return c.close(err)
		}
		c.traffic.received.Add(c.decoder.size)
		got(m)
	}
}

// watch breaks a silent connection and keeps an idle one from being silent. It counts ticks, not time, so that a
// pause of this process is not held against the peer.
func (c *conn) watch(clk clock.Clock, silence time.Duration) {
	// The pings keep their pace under a longer limit, since the peer may have the default one.
	tick := min(silence, defaultSilence) / ticksPerSilence

	for quiet := time.Duration(0); clock.SleepUnless(clk, tick, c.closed); {
		quiet += tick
		if !c.sock.silent() {
			quiet = 0
		}
		if quiet >= silence {
			_ = c.close(errSilent)
		} else if !c.wrote.Swap(false) {
			c.send(ping{}, nil)
		}
	}
}

type ping struct{}

func (ping) kind() kind    { return kindPing }
func (ping) fields(*codec) {}

// writeQueued writes what send queues, until the connection is closed. It swaps two queues, so that senders fill one
// while it writes the other. Its last pass only releases what is left.
func (c *conn) writeQueued() {
	var q queue
	for open := true; open; {
		select {
		case <-c.wake:
		case <-c.closed:
		}

		c.mu.Lock()
		q, c.queue = c.queue, q
		open = c.err == nil
		c.mu.Unlock()

		if open && q.size > 0 {
			if err := c.writeAll(&q); err != nil {
				_ = c.close(err)
			} else {
				c.wrote.Store(true)
				c.traffic.sent.Add(q.size)
			}
		}

		c.mu.Lock()
		c.queued -= q.size
		c.giant = min(c.giant, c.queued)
		c.mu.Unlock()
		q.reset()
	}
}

func (c *conn) writeAll(q *queue) error {
	from, room := 0, writeSize
	put := func(b []byte) error {
		for len(b) > 0 {
			n, err := c.tls.Write(b[:min(len(b), room)])
			b, room = b[n:], room-n
			if err == nil && room == 0 {
				room = writeSize
				err = c.sock.flush()
			}
			if err != nil {
				return err
			}
		}
		return nil
	}

	for _, p := range q.payloads {
		if err := put(q.inline[from:p.at]); err != nil {
			return err
		}
		if err := put(p.data); err != nil {
			return err
		}
		from = p.at
	}
	if err := put(q.inline[from:]); err != nil {
		return err
	}
	return c.sock.flush()
}

func (q *queue) reset() {
	for _, release := range q.releases {
		release()
	}

	clear(q.releases)
	clear(q.payloads)
	if cap(q.inline) > keepMax {
		q.inline = nil
	}
	*q = queue{inline: q.inline[:0], payloads: q.payloads[:0], releases: q.releases[:0]}
}

func hostOf(addr net.Addr) string {
	host, _, _ := net.SplitHostPort(addr.String())
	return host
}
