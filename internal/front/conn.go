package front

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/base/stall"
	"sekali/internal/front/fronttag"
)

const (
	clientID = "sekali-front"

	// responseWait is how long a response may take, beyond what its request lets the broker wait. It begins anew
	// while the request or the response is crossing a slow link.
	responseWait = 10 * time.Second

	idleConnsMax = 256
	idleTimeMax  = time.Minute

	greetingBytesMax = 1 << 20 // of a response before the peer is known to be a broker
	keptBytesMax     = 256 << 10
)

// conn carries one request at a time.
type conn struct {
	nc       net.Conn
	in       *bufio.Reader
	format   *kmsg.RequestFormatter
	addr     string
	as       Identity
	versions map[int16]int16 // the highest of each key
	ends     time.Duration   // of its login; 0: never
	used     time.Duration
	muted    time.Duration // until when its broker reads nothing from it
	timer    *stall.Timer
	late     atomic.Bool
	serial   int32
	out      []byte
}

func (k *conn) close() {
	k.timer.Stop()
	_ = k.nc.Close()
}

// exchange sends a request and reads its response. After an error the connection is of no use.
func (k *conn) exchange(ctx context.Context, req kmsg.Request, wait time.Duration) (kmsg.Response, error) {
	k.timer.Reset(wait + responseWait)
	defer k.timer.Stop()
	if ctx.Done() != nil {
		defer context.AfterFunc(ctx, func() { _ = k.nc.Close() })()
	}

	k.serial++
	k.out = k.format.AppendRequest(k.out[:0], req, k.serial)
	if k.out == nil {
		return nil, errOverlong
	}

	_, err := k.nc.Write(k.out)
	if cap(k.out) > keptBytesMax {
		k.out = nil
	}

	resp := req.ResponseKind()
	if err == nil {
		err = k.read(req, resp)
	}
	switch {
	case err == nil:
		return resp, nil
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case k.late.Load():
		return nil, fmt.Errorf("no response within %v", wait+responseWait)
	}
	return nil, err
}

var errOverlong = errors.New("a name or a value is longer than the Kafka protocol's limit of 32,767 bytes")

var errProtocol = errors.New("not a response of the Kafka protocol; check the port, and whether it wants TLS")

func (k *conn) read(req kmsg.Request, resp kmsg.Response) error {
	head, err := k.in.Peek(8)
	if err != nil {
		return err
	}

	// A frame begins with its size and the request's serial number. A peer of another protocol fails this check.
	size, most := int64(binary.BigEndian.Uint32(head)), int64(math.MaxInt32-4)
	if k.versions == nil {
		most = greetingBytesMax
	}
	if size < 5 || size > most || int32(binary.BigEndian.Uint32(head[4:])) != k.serial {
		return errProtocol
	}

	var frame []byte
	if f, ok := req.(*bufferedFetch); ok {
		frame = f.buffer(int(4 + size))
	} else {
		frame = make([]byte, 4+size)
	}
	if _, err := io.ReadFull(k.in, frame); err != nil {
		return err
	}

	body := frame[8:]
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		body = body[1:] // a sekali broker puts no tags into the header
	}
	return resp.ReadFrom(body)
}

// connect dials, has the private tags confirmed, and logs in.
func (c Caller) connect(ctx context.Context, addr string) (*conn, *Error) {
	var nc net.Conn
	var err error
	if c.c.local != nil {
		nc, err = c.c.local.Dial(addr, c.as)
	} else {
		nc, err = c.c.remote.connect(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, dialError(addr, err)
	}

	k := &conn{nc: nc, in: bufio.NewReader(nc), format: c.c.format, addr: addr, as: c.as}
	k.timer = stall.NewTimer(c.c.clk, nc, func() {
		k.late.Store(true)
		_ = nc.Close()
	})
	if !c.c.conns.add(k) {
		return nil, &Error{Kind: ErrClosed}
	}

	failed := k.greet(ctx)
	if failed == nil && c.c.remote != nil && c.c.remote.logsIn() {
		failed = k.logIn(ctx, c.c.remote, c.c.clk.Mono())
	}
	if failed != nil {
		c.c.conns.discard(k)
		return nil, failed
	}
	return k, nil
}

func (k *conn) greet(ctx context.Context) *Error {
	req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: clientID, ClientSoftwareVersion: "1"}
	fronttag.Mark(&req.UnknownTags)
	got, err := k.exchange(ctx, req, 0)
	if err != nil {
		return dialError(k.addr, err)
	}

	resp := got.(*kmsg.ApiVersionsResponse)
	if !fronttag.Marked(&resp.UnknownTags) {
		return &Error{Kind: ErrRejected, Cause: errors.ErrUnsupported, Message: "the broker at " + k.addr +
			" would ignore message ids and expected offsets; upgrade it to a sekali version that has the Go API"}
	}

	k.versions = make(map[int16]int16, len(resp.ApiKeys))
	for _, key := range resp.ApiKeys {
		k.versions[key.ApiKey] = key.MaxVersion
	}
	return nil
}

// roundTrip makes one attempt at a request, whose version 0 stands for the highest that both sides know. wait is how
// long the request lets the broker wait.
func (c Caller) roundTrip(ctx context.Context, addr string, req kmsg.Request,
	wait time.Duration) (kmsg.Response, *Error) {
	k := c.c.conns.take(addr, c.as, c.c.clk.Mono())
	if k == nil {
		var failed *Error
		if k, failed = c.connect(ctx, addr); failed != nil {
			return nil, failed
		}
	}

	if key := kmsg.Key(req.Key()); (key == kmsg.ShareFetch || key == kmsg.ShareAcknowledge) && k.versions[req.Key()] == 0 {
		c.c.conns.discard(k)
		return nil, &Error{Kind: ErrRejected, Cause: errors.ErrUnsupported,
			Message: "a node runs a release that has no queues; upgrade every node"}
	}
	if req.GetVersion() == 0 {
		req.SetVersion(min(req.MaxVersion(), k.versions[req.Key()]))
	}

	if failed := c.awaitUnmuted(ctx, k); failed != nil {
		c.c.conns.put(k, c.c.clk.Mono())
		return nil, failed
	}

	quotas := c.c.quotaVersion()
	resp, err := k.exchange(ctx, req, wait)
	c.noteThrottle(k, resp, quotas)
	if err != nil || ctx.Err() != nil || k.late.Load() { // the last two may have closed it
		c.c.conns.discard(k)
	} else {
		c.c.conns.put(k, c.c.clk.Mono())
	}

	if err == nil {
		return resp, nil
	}
	if errors.Is(err, errOverlong) {
		return nil, &Error{Kind: ErrInvalid, Cause: err}
	}
	if ctx.Err() == nil {
		c.c.conns.dropIdle(addr) // they have probably ended with this one
	}
	return nil, &Error{Kind: ErrUnavailable, Message: kmsg.NameForKey(req.Key()) + " to " + addr, Cause: err,
		retriable: true, sent: true}
}

// connPool knows every open connection.
type connPool struct {
	mu     sync.Mutex
	all    map[*conn]struct{}
	idle   []*conn // the most recently used last
	closed bool
}

// add reports false, and closes k, if the pool is closed.
func (p *connPool) add(k *conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		k.close()
		return false
	}

	if p.all == nil {
		p.all = map[*conn]struct{}{}
	}
	p.all[k] = struct{}{}
	return true
}

// take returns an idle connection, or nil.
func (p *connPool) take(addr string, as Identity, now time.Duration) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := len(p.idle) - 1; i >= 0; i-- {
		k := p.idle[i]
		if k.as != as || k.addr != addr {
			continue
		}

		p.idle = slices.Delete(p.idle, i, i+1)
		if now-k.used < idleTimeMax && (k.ends == 0 || now < k.ends) {
			return k
		}
		p.forget(k)
	}
	return nil
}

func (p *connPool) put(k *conn, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}

	k.used = now
	p.idle = append(p.idle, k)
	if len(p.idle) > idleConnsMax || now-p.idle[0].used > idleTimeMax {
		p.forget(p.idle[0])
		p.idle = slices.Delete(p.idle, 0, 1)
	}
}

func (p *connPool) discard(k *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(k)
}

// forget closes a connection; under mu. To close one with TLS may wait for the peer, so its socket is closed.
func (p *connPool) forget(k *conn) {
	delete(p.all, k)
	if wrapped, ok := k.nc.(interface{ NetConn() net.Conn }); ok {
		_ = wrapped.NetConn().Close()
	}
	k.close()
}

func (p *connPool) dropIdle(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = slices.DeleteFunc(p.idle, func(k *conn) bool {
		if k.addr == addr {
			p.forget(k)
		}
		return k.addr == addr
	})
}

func (p *connPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for k := range p.all {
		p.forget(k)
	}
	p.idle, p.closed = nil, true
}
