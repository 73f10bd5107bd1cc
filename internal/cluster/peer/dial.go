package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"sekali/internal/clock"
)

const (
	// connectTimeout ends an attempt before the system's backoff begins: a new one finds a healed network sooner.
	connectTimeout = 500 * time.Millisecond
	lookupTimeout  = 10 * time.Second
	helloTimeout   = 3 * time.Second

	pauseMin = 2 * time.Millisecond // between attempts, doubling
	pauseMax = 200 * time.Millisecond

	// hangupsMax connections closed before their hello count as rejected: that is how a port forwarder shows that
	// nothing listens behind it.
	hangupsMax = 3
)

var errLookup = errors.New("the name of a peer does not resolve")

// keepDialed keeps one connection to the peer established, and finds out when its process has ended.
func (r *remote) keepDialed(why purpose, l lane) {
	t := r.t
	pause, hangups := time.Duration(0), 0
	for r.ctx.Err() == nil {
		changes, before := r.changes.Load(), r.known.Load()
		c, theirs, err := r.dial(r.ctx, why)
		hangups++
		if !hungUp(err) {
			hangups = 0
		}

		switch {
		case err == nil:
			r.meet(changes, theirs.incarnation)
			began := t.cfg.Clock.Mono()
			r.carry(c, l, theirs.incarnation)
			c.finish()
			// A connection that has outlasted the pause is dialed again at once.
			if t.cfg.Clock.Mono()-began > pause {
				pause = 0
			}
		case theirs != nil && theirs.incarnation != before,
			errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, ErrSecret),
			hangups >= hangupsMax && !r.connected():
			// Each of these shows that the known process no longer listens at that address.
			r.meet(changes, 0)
		}

		t.warn(r.id, err)
		if errors.As(err, new(*net.DNSError)) && r.ctx.Err() == nil && t.due(warning{r.id, errLookup}) {
			t.cfg.Logger.Warn(errLookup.Error(), "peer", r.id, "error", err)
		}

		if pause > 0 {
			r.wait(l, pause)
		}
		pause = min(max(2*pause, pauseMin), pauseMax)
	}
}

func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// wait pauses the dialer of a lane, until a new incarnation of the peer is met at the latest.
func (r *remote) wait(l lane, d time.Duration) {
	ctx, cancel := clock.WithTimeout(r.ctx, r.t.cfg.Clock, d)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-r.hurried[l]:
	}
}

// dial connects and exchanges hellos. The peer's hello is returned with an error too, if it came.
func (r *remote) dial(ctx context.Context, why purpose) (*conn, *hello, error) {
	raw, err := r.connect(ctx)
	if err != nil {
		return nil, nil, err
	}

	c := r.t.wrap(raw, tls.Client)
	ctx, cancel := clock.WithTimeout(ctx, r.t.cfg.Clock, helloTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, c.sock.abort)

	mine := r.t.hello(r.id)
	mine.purpose = why
	var theirs *hello
	err = c.write(mine)
	if err == nil {
		theirs, err = expect[*hello](c)
	}

	switch {
	case !stop():
		err = fmt.Errorf("the node at %s %w", r.addr(), ErrSilent)
	case otherSecret(err):
		err = r.t.cfg.Keys.secretError(r.addr())
	case err != nil:
		err = fmt.Errorf("%s does not respond as the peer port of a sekali node: %w", r.addr(), err)
	default:
		err = r.judge(mine, theirs)
	}
	if err != nil {
		c.finish()
		return nil, theirs, err
	}
	return c, theirs, nil
}

func (r *remote) judge(mine, theirs *hello) error {
	if err := mine.match(theirs, r.addr()); err != nil {
		return err
	}

	switch theirs.verdict {
	case accepted:
		return nil
	case duplicate:
		return duplicateError(mine.from, r.t.dir.Load().Addrs[mine.from])
	case removed:
		return fmt.Errorf("node %d %w", mine.from, ErrRemoved)
	}
	return fmt.Errorf("%s: %w", r.addr(), ErrNotReady)
}

// connect tries each address of the peer's host, looked up anew. It reports a rejection only if all of them reject.
func (r *remote) connect(ctx context.Context) (net.Conn, error) {
	host, port, err := net.SplitHostPort(r.addr())
	if err != nil {
		return nil, err
	}

	lookup, cancel := clock.WithTimeout(ctx, r.t.cfg.Clock, lookupTimeout)
	ips, err := r.t.cfg.Names.Lookup(lookup, host)
	cancel()
	if err != nil {
		return nil, err
	}

	// IPv4 first, as net.Listen chooses.
	slices.SortStableFunc(ips, func(a, b net.IPAddr) int { return len(b.IP.To4()) - len(a.IP.To4()) })
	for _, ip := range ips {
		attempt, cancel := clock.WithTimeout(ctx, r.t.cfg.Clock, connectTimeout)
		dialer := net.Dialer{LocalAddr: r.t.source(ip.IP), KeepAlive: -1}
		raw, failed := dialer.DialContext(attempt, "tcp", net.JoinHostPort(ip.String(), port))
		if failed != nil && attempt.Err() != nil {
			failed = fmt.Errorf("no connection to %s within %v", r.addr(), connectTimeout)
		}
		cancel()

		if failed == nil {
			return raw, nil
		}
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			err = failed
		}
	}
	return nil, err
}

// source is the node's own address, so that firewalls and routes see the one that is listed; nil where that cannot
// reach target.
func (t *TCP) source(target net.IP) net.Addr {
	own, ok := t.cfg.Listener.Addr().(*net.TCPAddr)
	if !ok || own.IP.IsUnspecified() {
		return nil
	}

	otherFamily := (own.IP.To4() == nil) != (target.To4() == nil)
	leavesLoopback := own.IP.IsLoopback() && !target.IsLoopback()
	if otherFamily || leavesLoopback {
		return nil
	}
	return &net.TCPAddr{IP: own.IP, Zone: own.Zone}
}
