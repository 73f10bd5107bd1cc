package broker

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/base/stall"
	"sekali/internal/broker/api"
	"sekali/internal/broker/firstbatch"
	"sekali/internal/check"
	"sekali/internal/clock"
	"sekali/internal/metrics"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/vfs"
	"sekali/internal/wire"
)

var (
	errIdle  = errors.New("broker: connection idle")
	errStall = errors.New("broker: peer too slow")
	errPanic = errors.New("broker: request handling failed")
	errStop  = errors.New("broker: stopping")
)

// pending is a request that was read and decoded and waits for its turn. Its frame is nil unless records alias it.
type pending struct {
	slot   *slot
	msg    kmsg.Request
	frame  []byte
	budget *budget // that it is charged to; nil: none
	charge charge
	quota  *quota.Session // nil: none applies
}

// conn is one connection. Two goroutines own it: the reader reads, decodes and reserves slots; the writer sends what
// others completed and ends the connection. Requests are executed by whichever of the two holds the execution turn,
// one at a time and in order; only a Produce runs ahead of a Produce that still waits for its flush.
type conn struct {
	s          *Server
	nc         net.Conn      // the bare *net.TCPConn, behind a wrapper one writev becomes many writes; or a *tls.Conn
	raw        net.Conn      // the *net.TCPConn below it
	small      io.ReadWriter // nc, for reads and for responses of one piece
	lis        *listener
	remote, ip string
	br         *bufio.Reader
	ctx        context.Context // ends when nothing more is to be read
	cancel     context.CancelCauseFunc

	slots    *slots
	listing  listing
	offsets  offsetsWatch
	wake     chan struct{} // to the writer
	readDone atomic.Bool
	closed   atomic.Bool
	draining atomic.Bool
	worker   atomic.Bool // it has taken or acknowledged records of a queue
	left     sync.Once   // the door

	mu      sync.Mutex
	queue   queue
	queued  int64 // bytes charged for the queue
	running bool  // the execution turn is taken
	parked  *fetch
	waits   []*produce // Produce requests that wait for a flush, oldest first
	timer   clock.Timer
	alarm   time.Duration // when timer fires; 0: not armed

	waiting   atomic.Int32 // requests begun and not complete
	unflushed atomic.Int32 // batches with acks=0 that are not yet durable
	clientID  string       // of the last request, reader only
	lastSize  int          // its bytes, up to creditMax; reader only

	ident    atomic.Pointer[identity] // nil before login
	login    login
	reserved bool             // it may use the transactional ids of nodes
	meter    *telemetry.Meter // of the last Produce; of the execution turn
	owned    ownerships       // of the execution turn
	software string           // the name in its ApiVersions request; of the execution turn
	firsts   firstbatch.Set

	takenForOpen time.Duration // until then, givenUp does not ask the socket; of the execution turn
	silence      atomic.Int64  // vfs.SinceData when the socket was closed, after which it cannot tell

	httpListener string // of the caller that a connection in memory serves

	librdkafka atomic.Bool                   // by its ApiVersions request
	front      atomic.Bool                   // likewise: it is this program's own client
	offer      atomic.Int32                  // a telemetry.Offer, likewise
	quota      atomic.Pointer[quota.Session] // nil until a request meets a quota
	quotaTxnID atomic.Pointer[string]        // of the latest Produce under a quota; may be nil

	// For the sweeper, monotonic; 0: none.
	active, frameEnds, writeEnds atomic.Int64

	transfer stall.Meter // of the sweeper
}

func newConn(s *Server, lis *listener, nc net.Conn, ip string) *conn {
	c := &conn{s: s, nc: nc, raw: nc, lis: lis, remote: nc.RemoteAddr().String(), ip: ip, wake: make(chan struct{}, 1)}
	if lis.security.tls != nil {
		c.nc = tls.Server(nc, lis.security.tls.outer)
	}
	c.listing.of = s.answers
	c.small = vfs.SmallIO(c.nc)
	c.br = bufio.NewReaderSize(c.small, readBuffer)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.slots = newSlots(s.cfg.PipelineMax, &c.listing, c.send, c.close)
	c.active.Store(int64(s.clk.Mono()))
	return c
}

// signal wakes the writer; it never blocks, so a syncer may call it.
func (c *conn) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// close ends the connection at once. Any goroutine may call it, any number of times.
func (c *conn) close(cause error) {
	if c.closed.Swap(true) {
		return
	}
	c.cancel(cause)
	c.silence.Store(int64(vfs.SinceData(c.raw)))
	// The bare connection: to close one with TLS may wait for the peer.
	if err := c.raw.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		c.s.log.Debug("close", "remote", c.remote, "err", err)
	}
	c.signal()
}

// drain lets the connection answer what it has read and then close; a parked Fetch is answered with what is there.
func (c *conn) drain() {
	c.draining.Store(true)
	c.cancel(errStop)
	// A deadline in the past ends a read that waits. The call fails only on a connection that is closed already.
	_ = c.nc.SetReadDeadline(past)
	c.signal()
}

var past = time.Unix(1, 0)

// Advertised is the address clients of this connection are told: the listener's, or the one they came in on.
func (c *conn) Advertised() (host string, port int32) {
	if c.lis.host != "" {
		return c.lis.host, c.lis.port
	}
	if a, ok := c.nc.LocalAddr().(*net.TCPAddr); ok {
		return a.IP.String(), int32(a.Port)
	}
	return "", -1
}

// read is the reader goroutine.
func (c *conn) read() {
	defer func() {
		c.readDone.Store(true)
		c.signal()
	}()
	defer c.catch()
	err := c.awaitConnectionQuota()
	if err == nil {
		err = c.handshake()
	}
	if err == nil {
		err = c.identify()
	}
	for {
		if err == nil {
			err = c.next()
		}
		if err == nil {
			c.run()
			continue
		}
		if c.draining.Load() && (errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, errStop)) {
			return
		}
		c.complain(err)
		c.close(err)
		return
	}
}

// next reads one request and puts it into the queue. The head is waited for first, room after it: that a peer has
// gone away shows while a Fetch is parked.
func (c *conn) next() error {
	if c.ident.Load() == nil {
		// What comes next, a token without a header or a request of any size, is known when the login's last request is
		// answered.
		if err := c.waitRoom(); err != nil {
			return err
		}
		if c.login.bare {
			return c.token()
		}
	}
	h, err := wire.ReadHead(c.br, c.s.cfg.Limits, c.ident.Load() != nil)
	if err != nil {
		return nameProtocol(err, h.Size)
	}
	if err := c.waitRoom(); err != nil {
		return err
	}
	if err := c.allowed(h.Key); err != nil {
		return err
	}
	p := pending{budget: c.budgetOf(h)}
	if c.s.limiter.Active() {
		if p.quota, err = c.throttle(h); err != nil {
			return err
		}
	}
	first, err := c.begin(h)
	if err != nil {
		return err
	}
	if err := c.listing.begin(c.ctx, h.Key, c.s.clk); err != nil {
		return err
	}
	if p.charge, err = p.budget.begin(c.ctx, first); err != nil {
		return err
	}
	if err = c.body(&p, h, first); err == nil {
		now := c.s.clk.Mono()
		c.active.Store(int64(now))
		err = c.accept(&p, now)
		c.widen(h.Size)
	}
	if err != nil {
		c.drop(&p)
	}
	return err
}

// begin waits for the first bytes of a frame, for which nothing is charged, and returns with how many to begin.
func (c *conn) begin(h wire.Head) (first int, err error) {
	c.frameEnds.Store(int64(c.s.clk.Mono() + frameGrace))
	_, err = c.br.Peek(min(h.Size, wire.FirstBytes))
	c.frameEnds.Store(0)
	// What the frame before has brought counts as sent, so that a steady producer's is not copied as its buffer doubles.
	first, c.lastSize = h.First(max(c.br.Buffered(), c.lastSize)), min(h.Size, creditMax)
	return first, err
}

// body reads the frame that h announces and charges what decoding it needs. Each piece has its own time to arrive, so
// that a claim holds no more for no longer than the bytes behind it; the clock stands still while the budget is waited
// for. The one frame that goes on beyond the budget has a short time for all that is left of it.
func (c *conn) body(p *pending, h wire.Head, first int) (err error) {
	overEnds := time.Duration(0)
	arm := func(n int) {
		now := c.s.clk.Mono()
		ends := now + frameGrace + time.Duration(n/rateMin)*time.Second
		if p.charge.over {
			if overEnds == 0 {
				overEnds = now + overGrace + time.Duration(h.Size/overRate)*time.Second
			}
			ends = min(ends, overEnds)
		}
		c.frameEnds.Store(int64(ends))
	}
	more := func(n int) error {
		c.frameEnds.Store(0)
		if err := p.budget.grow(c.ctx, &p.charge, n); err != nil {
			return err
		}
		arm(n)
		return nil
	}
	arm(first)
	p.frame, err = wire.ReadBody(c.br, h, first, c.s.pool, more)
	if err == nil {
		if n := wire.Charge(h.Key, h.Size); n > 0 {
			err = more(n)
		}
	}
	c.frameEnds.Store(0)
	return err
}

// accept decodes a frame, reserves its slot and queues it.
func (c *conn) accept(p *pending, now time.Duration) error {
	h, body, err := wire.ParseHeader(p.frame, c.clientID)
	switch {
	case errors.Is(err, wire.ErrVersion) && h.Key == wire.KeyApiVersions:
		// The answer, in the layout of version 0, tells which versions there are (KIP-511).
		p.msg = &kmsg.ApiVersionsRequest{}
	case errors.Is(err, wire.ErrVersion):
		return &unservedError{h}
	case err != nil:
		return err
	default:
		c.clientID = h.ClientID
		if p.msg, err = wire.Decode(h, body); err != nil {
			return err
		}
	}
	if h.Key != wire.KeyProduce {
		c.s.pool.Put(p.frame)
		p.frame = nil
	}
	c.s.metrics.Request(h.Key)
	p.slot = c.slots.reserve(h, now, answerParts(p.msg))
	p.slot.quota = p.quota
	c.mu.Lock()
	c.queue.add(p)
	c.queued += p.charge.n
	c.mu.Unlock()
	return nil
}

// answerParts is how many partitions the answer to a request may list. For any but a Produce it counts as more than
// all that may be listed at a time: it may be much larger than what asks for it. So nothing is read behind such a
// request until its answer has left: a connection whose peer takes nothing holds one of them, and what would have to
// wait behind a parked Fetch holds nothing of the budget. It costs no time: such requests are executed one after the
// other.
func answerParts(r kmsg.Request) int {
	p, ok := r.(*kmsg.ProduceRequest)
	if !ok {
		return pipelinedPartsMax + 1
	}
	n := 0
	for i := range p.Topics {
		n += len(p.Topics[i].Partitions)
	}
	return n
}

// drop gives back what a request holds.
func (c *conn) drop(p *pending) {
	if p.frame != nil {
		c.s.pool.Put(p.frame)
		p.frame = nil
	}
	p.budget.release(&p.charge)
}

// waitRoom waits until one more request may be read: a slot is free, and neither what waits for its turn nor what
// waits to be answered is too much.
func (c *conn) waitRoom() error {
	for {
		c.mu.Lock()
		queued := c.queued
		c.mu.Unlock()
		if c.ctx.Err() != nil {
			return context.Cause(c.ctx)
		}
		if c.slots.parts.Load() <= pipelinedPartsMax && !c.slots.full() && queued < readAheadMax {
			return nil
		}
		select {
		case <-c.slots.room:
		case <-c.ctx.Done():
		}
	}
}

// complain counts and logs why a connection is closed, if the peer is to blame.
func (c *conn) complain(err error) {
	var reason metrics.BadReason
	switch {
	case errors.Is(err, wire.ErrFrameSize), errors.Is(err, wire.ErrTooLarge):
		reason = metrics.BadFrame
	case errors.Is(err, wire.ErrHeader):
		reason = metrics.BadHeader
	case errors.Is(err, wire.ErrVersion):
		reason = metrics.BadVersion
	case errors.Is(err, wire.ErrBody):
		reason = metrics.BadBody
	case errors.Is(err, errLoginFirst), errors.Is(err, errExpired):
		reason = metrics.BadLogin
	case errors.Is(err, io.EOF), c.closed.Load():
		return
	default:
		c.s.log.Debug("connection ended", "remote", c.remote, "err", err)
		return
	}
	c.s.metrics.BadRequest(reason)
	about := []any{"client", api.Clip(c.clientID)}
	if u, ok := errors.AsType[*unservedError](err); ok {
		about = u.logAttrs()
	}
	if other, ok := errors.AsType[*protocolError](err); ok {
		about = []any{"help", other.help}
	} else if errors.Is(err, wire.ErrFrameSize) || errors.Is(err, wire.ErrTooLarge) {
		about = append(about, "limit", choice(c.ident.Load() == nil, "sasl.server.max.receive.size",
			"socket.request.max.bytes for Produce, otherwise sekali.request.other.max.bytes"))
	}
	c.s.complaints.Warn("bad request, connection closed",
		slices.Concat([]any{"remote", c.remote, "listener", c.lis.cfg.Name}, about, []any{"err", err})...)
}

// write is the writer goroutine; it ends the connection.
func (c *conn) write() {
	defer c.s.forget(c)
	for range c.wake {
		c.work()
		if c.readDone.Load() && (c.closed.Load() || c.quiet()) {
			break
		}
	}
	c.farewell()
	c.close(errStop)
	c.abandon()
}

// work sends what is ready and executes what may run.
func (c *conn) work() {
	defer c.catch()
	c.slots.flush()
	c.run()
	c.slots.flush()
}

// quiet reports that nothing is left to do for what was read.
func (c *conn) quiet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.len() == 0 && !c.running && c.slots.idle()
}

// abandon gives back what a closed connection still holds. The reader has ended, so nobody executes. Produce requests
// that wait for their flush complete into slots nobody looks at.
func (c *conn) abandon() {
	c.mu.Lock()
	left, parked := c.queue.rest(), c.parked
	c.queue, c.queued, c.parked, c.waits = queue{}, 0, nil, nil
	if c.timer != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	for i := range left {
		c.drop(&left[i])
	}
	if parked != nil {
		parked.abandon()
	}
	c.slots.broken.Store(true)
	c.slots.flush()
	c.listing.end()
}

// send writes frames under the write turn.
func (c *conn) send(fs []*wire.Frame) error {
	size := 0
	for _, f := range fs {
		size += f.Size()
	}
	now := c.s.clk.Mono()
	c.writeEnds.Store(int64(now + c.s.cfg.WriteTimeout + time.Duration(size/rateMin)*time.Second))
	var err error
	switch b := fs[0].Whole(); {
	case c.nc != c.raw:
		err = wire.SendCopy(c.nc, fs)
	case len(fs) == 1 && b != nil:
		_, err = c.small.Write(b)
	default:
		_, err = wire.Send(c.raw, fs)
	}
	c.writeEnds.Store(0)
	c.active.Store(int64(c.s.clk.Mono()))
	return err
}

// catch turns a panic into the end of this connection. A broken invariant is not caught: the process stops and
// recovery decides what is true.
func (c *conn) catch() {
	v := recover()
	if v == nil {
		return
	}
	c.s.metrics.Panicked()
	c.s.log.Error("panic while handling a request", "remote", c.remote, "panic", v, "stack", string(debug.Stack()))
	if broken, ok := v.(*check.Violation); ok {
		check.Fail("%s", broken.Text)
	}
	c.close(errPanic)
}
