package front

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sekali/internal/access/oauth/oauthclient"
	"sekali/internal/clock"
)

// dialWait bounds a TCP connect with its TLS handshake.
const dialWait = 5 * time.Second

// seedHeadStart is how long Connect waits for one address before it also tries the next.
const seedHeadStart = 500 * time.Millisecond

// Remote describes a daemon or a cluster that is reached over TCP.
type Remote struct {
	Addrs          []string
	TLS            *tls.Config
	User, Password string
	Mechanism      string // SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN; empty: the first
	ClientID       string // empty: that of a node's own client
	// Tokens, if set, log in with OAUTHBEARER.
	Tokens oauthclient.Source
	// Login, if set, takes the place of all other credentials.
	Login sasl.Mechanism
	// Dial replaces net.Dialer.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

type dialKey struct{}

// WithDial returns a context under which Connect sets Remote.Dial. It is for a test's network, which the public options
// of the Go API cannot name.
func WithDial(ctx context.Context, dial func(context.Context, string, string) (net.Conn, error)) context.Context {
	return context.WithValue(ctx, dialKey{}, Remote{Dial: dial})
}

// Connect fails unless one of the addresses has a broker that knows the private tags and accepts the login.
func Connect(ctx context.Context, r Remote) (*Client, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if given, ok := ctx.Value(dialKey{}).(Remote); ok {
		r.Dial = given.Dial
	}

	c := newClient(clock.Real(), cmp.Or(r.ClientID, clientID), slices.Clone(r.Addrs))
	c.remote = &r
	err := c.chooseSeed(ctx)
	// Once a broker has let the client in, each address gets at most one turn at telling the nodes.
	for i, reached := 0, err == nil; reached && i < len(r.Addrs); i++ {
		if _, err = c.As(Identity{}).metadata(ctx, []kmsg.MetadataRequestTopic{}); err == nil {
			return c, nil
		}
		if !err.retriable {
			break
		}
	}

	// A connection that the broker just closes gives no reason, so the error suggests the likely one.
	c.Close()
	switch closed := errors.Is(err, io.EOF); {
	case closed && err.sent && !r.logsIn():
		err.Message += " (does the listener want a user and a password?)"
	case closed && r.Tokens != nil:
		err.Message += " (does the listener want TLS, or can the broker not load the provider's keys?)"
	case closed && r.TLS == nil:
		err.Message += " (does the listener want TLS?)"
	}
	return nil, err
}

// chooseSeed connects to the first address that responds, and puts it first, so that a silent one holds nothing up.
func (c *Client) chooseSeed(ctx context.Context) (last *Error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	addrs := c.remote.Addrs
	errs := make([]*Error, len(addrs))
	ended := make(chan int, len(addrs))
	turn := make(chan struct{}, len(addrs)+1)

	// Each attempt gives the next address its turn, once: when its head start is over, or when it fails in a way that
	// another address may not.
	try := func(i int) {
		next := sync.OnceFunc(func() { turn <- struct{}{} })
		defer c.clk.AfterFunc(seedHeadStart, next).Stop()
		k, err := c.As(Identity{}).connect(ctx, addrs[i])
		switch {
		case err == nil && ctx.Err() == nil:
			c.conns.put(k, c.clk.Mono())
		case err == nil:
			c.conns.discard(k)
		case err.retriable:
			next()
		}
		errs[i] = err
		ended <- i
	}

	turn <- struct{}{}
	for begun, failed := 0, 0; failed < len(addrs); {
		select {
		case <-turn:
			if begun < len(addrs) {
				go try(begun)
				begun++
			}
		case i := <-ended:
			last = errs[i]
			if last == nil || !last.retriable {
				c.passOverAll(addrs[:i])
				return last
			}
			failed++
		}
	}
	return last
}

func (r *Remote) check() *Error {
	if len(r.Addrs) == 0 {
		return errorf(ErrInvalid, "no address to connect to")
	}
	for _, addr := range r.Addrs {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return errorf(ErrInvalid, "the address %.300q is not HOST:PORT", addr)
		}
	}

	switch {
	case len(r.ClientID) > nameBytesMax:
		return checkName("client id", r.ClientID)
	case r.Tokens != nil:
		otherMechanism := r.Mechanism != "" && !strings.EqualFold(r.Mechanism, r.mechanism().Name())
		if r.User+r.Password != "" || otherMechanism {
			return errorf(ErrInvalid, "a login by OAuth takes no user, password or other mechanism")
		}
	case r.mechanism() == nil:
		return errorf(ErrInvalid, "unknown mechanism %.100q; use SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN, or set OAuth",
			r.Mechanism)
	case (r.User == "") != (r.Password == ""), r.User == "" && r.Mechanism != "":
		return errorf(ErrInvalid, "a login needs both a user and a password")
	}
	return nil
}

func (r *Remote) logsIn() bool { return r.User != "" || r.Tokens != nil || r.Login != nil }

func (r *Remote) mechanism() sasl.Mechanism {
	if r.Login != nil {
		return r.Login
	}
	if r.Tokens != nil {
		return oauthclient.Mechanism(r.Tokens, nil)
	}
	switch strings.ToUpper(r.Mechanism) {
	case "", "SCRAM-SHA-256":
		return scram.Auth{User: r.User, Pass: r.Password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: r.User, Pass: r.Password}.AsSha512Mechanism()
	case "PLAIN":
		return plain.Auth{User: r.User, Pass: r.Password}.AsMechanism()
	}
	return nil
}

// Dial returns a connection for another Kafka client: as the Owner on a local client, else with TLS but no login.
func (c *Client) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if err := c.ended(ctx); err != nil {
		return nil, err
	}
	if c.local != nil {
		return c.local.Dial(addr, Owner)
	}
	return c.remote.connect(ctx, network, addr)
}

func (r *Remote) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialWait)
	defer cancel()

	dial := r.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	nc, err := dial(ctx, network, addr)
	if err != nil || r.TLS == nil {
		return nc, err
	}

	config := r.TLS.Clone()
	if host, _, err := net.SplitHostPort(addr); err == nil && config.ServerName == "" {
		config.ServerName = host
	}
	secured := tls.Client(nc, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		return nil, err
	}
	return secured, nil
}

// dialError is the error of a connection that did not get as far as a request.
func dialError(addr string, err error) *Error {
	if errors.Is(err, ErrClosed) {
		return &Error{Kind: ErrClosed}
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return &Error{Kind: ErrUnavailable, Message: "connect to " + addr, Cause: err, retriable: !untrusted}
}

// logIn runs the SASL exchange.
func (k *conn) logIn(ctx context.Context, r *Remote, now time.Duration) *Error {
	mechanism := r.mechanism()
	got, err := k.exchange(ctx, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}, 0)
	if err != nil {
		return dialError(k.addr, err)
	}
	switch offer := got.(*kmsg.SASLHandshakeResponse); {
	case offer.ErrorCode != 0 && len(offer.SupportedMechanisms) == 0:
		return errorf(ErrDenied, "the listener at %s has no login; leave out user and password, or OAuth", k.addr)
	case offer.ErrorCode != 0:
		return errorf(ErrDenied, "the listener at %s takes the mechanisms %q, not %s", k.addr, offer.SupportedMechanisms,
			mechanism.Name())
	}

	session, token, err := mechanism.Authenticate(ctx, k.addr)
	if noToken, ok := errors.AsType[*oauthclient.Error](err); ok && noToken.Temporary() {
		return &Error{Kind: ErrUnavailable, Message: "login at " + k.addr, Cause: err, retriable: true}
	}

	kind, name := "user", r.User
	if r.User == "" {
		kind, name = "mechanism", mechanism.Name()
	}
	for done := false; err == nil && !done; {
		if got, err = k.exchange(ctx, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: token}, 0); err != nil {
			return dialError(k.addr, err)
		}
		resp := got.(*kmsg.SASLAuthenticateResponse)
		if failed := codeError(resp.ErrorCode, resp.ErrorMessage, kind, name); failed != nil {
			return failed
		}
		// A login that expires is used for three quarters of its lifetime. Then the pool drops the connection.
		if ms := min(resp.SessionLifetimeMillis, (24 * time.Hour).Milliseconds()); ms > 0 {
			k.ends = now + time.Duration(ms)*time.Millisecond*3/4
		}
		done, token, err = session.Challenge(resp.SASLAuthBytes)
	}

	if err != nil {
		return &Error{Kind: ErrDenied, Message: "login at " + k.addr, Cause: err}
	}
	return nil
}
