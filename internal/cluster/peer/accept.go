package peer

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"sekali/internal/base/connlimit"
	"sekali/internal/clock"
)

// strangersMax bounds the connections that have not yet shown the secret. The oldest makes room, so that idle ones
// cannot keep a node out.
const strangersMax = connlimit.Peer

func (t *TCP) accept() {
	for {
		raw, err := t.cfg.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as too many open files
			if !clock.SleepUnless(t.cfg.Clock, 50*time.Millisecond, t.ctx.Done()) {
				return
			}
			continue
		}

		t.mu.Lock()
		if len(t.strangers) == strangersMax {
			_ = t.strangers[0].Close()
			t.strangers = slices.Delete(t.strangers, 0, 1)
		}
		t.strangers = append(t.strangers, raw)
		t.mu.Unlock()
		t.wg.Go(func() { t.welcome(raw) })
	}
}

// welcome serves an accepted connection to its end.
func (t *TCP) welcome(raw net.Conn) {
	c := t.wrap(raw, tls.Server)
	defer c.finish()
	deadline := t.cfg.Clock.AfterFunc(helloTimeout, c.sock.abort)
	defer deadline.Stop()

	theirs, err := expect[*hello](c)
	t.mu.Lock()
	t.strangers = slices.DeleteFunc(t.strangers, func(s net.Conn) bool { return s == raw })
	t.mu.Unlock()
	if err != nil {
		if otherSecret(err) {
			t.warn(Guest, t.cfg.Keys.secretError(hostOf(raw.RemoteAddr())))
		}
		return
	}

	mine, r := t.hello(theirs.from), t.remote(theirs.from)
	err = mine.match(theirs, hostOf(raw.RemoteAddr()))
	switch {
	case err != nil:
		t.warn(Guest, err)
		mine.verdict = rejected
	case theirs.purpose == forGuest && t.serve.Load() != nil:
		mine.verdict = accepted
		r = &remote{id: Guest}
	case r != nil:
		mine.verdict = r.admit(theirs)
	case slices.Contains(t.dir.Load().Removed, theirs.from) && !differ(mine.cluster, theirs.cluster):
		mine.verdict = removed
	default: // it may have joined since this node last heard of the cluster
		mine.verdict = notReady
	}

	if c.write(mine) != nil || mine.verdict != accepted {
		return
	}

	switch theirs.purpose {
	case forCall, forGuest:
		if request, err := expect[*call](c); err == nil && deadline.Stop() {
			_ = c.write(&call{string((*t.serve.Load())(t.ctx, r.id, []byte(request.body)))})
		}
	case forLink:
		deadline.Stop()
		r.carry(c, link, theirs.incarnation)
	case forHeartbeats:
		deadline.Stop()
		r.carry(c, beatsIn, theirs.incarnation)
	}
}

// admit decides on a hello that matches. The process at the listed address is the node: any other that claims its id
// is a duplicate.
func (r *remote) admit(theirs *hello) verdict {
	switch theirs.purpose {
	case forProbe:
		return accepted
	case forCall:
		if r.t.serve.Load() == nil {
			return notReady
		}
	case forLink, forHeartbeats:
		if r.t.handler.Load() == nil {
			return notReady
		}
	default:
		return notReady
	}

	// An incarnation that is not known yet is checked against the process that responds at the node's address.
	changes := r.changes.Load()
	if r.known.Load() == theirs.incarnation {
		return accepted
	}

	c, listed, err := r.dial(r.t.ctx, forProbe)
	if err == nil {
		c.finish()
	}
	switch {
	case err == nil && listed.incarnation != theirs.incarnation:
		r.t.warn(r.id, duplicateError(r.id, r.addr()))
		return duplicate
	case theirs.purpose == forCall:
		return accepted
	case err != nil:
		return notReady
	}

	r.meet(changes, theirs.incarnation)
	return accepted
}

// otherSecret reports whether a handshake failed because either end did not accept the other's certificate.
func otherSecret(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	// crypto/tls exports no type for the alerts that it receives.
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate")
}
