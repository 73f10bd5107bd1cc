package broker

import (
	"cmp"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/broker/api"
	"sekali/internal/wire"
)

// identity is who a connection belongs to. Immutable.
type identity struct {
	auth.Principal
	mechanism string        // of SASL or HTTP, or TLS; "" without a login
	expires   time.Duration // monotonic; 0: never (KIP-368)
	proof     auth.Proof    // zero unless the login was by a password
}

// limitWait moves the end of a wait for records to the end of a login by token, if that is sooner.
func (id *identity) limitWait(ends time.Duration) time.Duration {
	if id.mechanism == oauth.Mechanism {
		return min(ends, id.expires)
	}
	return ends
}

// login is the state of SASL on a connection that asks for it (spec/api.md 3). It belongs to the execution turn, but
// for tokens without a header, which the reader hands over while nothing else can run.
type login struct {
	mechanism string
	exchange  auth.Login // nil: no handshake yet
	bare      bool       // tokens come without a header (SaslHandshake 0)
}

// rejectedToken returns why the client was sent oauth.Rejection, or nil if it was not.
func (l *login) rejectedToken() error {
	if token, ok := l.exchange.(*oauth.Login); ok {
		return token.Rejected
	}
	return nil
}

// fault is the reason of a failed step, which holds no secret.
func (l *login) fault(in []byte, err error) string {
	if l.mechanism == oauth.Mechanism {
		return err.Error()
	}
	return loginFault(l.mechanism, in)
}

var (
	errOtherUser  = errors.New("a login must be renewed by the same user")
	errLoginFirst = errors.New("broker: request before login")
	errExpired    = errors.New("broker: login has expired")
	errNobody     = errors.New("broker: no principal for the client certificate")
)

// Who is the principal of the connection; only called once it has one.
func (c *conn) Who() auth.Principal { return c.ident.Load().Principal }

// identify gives the connection its identity where no SASL is asked for: the name in the client certificate, or
// nobody's.
func (c *conn) identify() error {
	if len(c.lis.security.mechanisms) > 0 || c.lis.inProcess {
		return nil
	}
	id := &identity{Principal: auth.Principal{Name: auth.Anonymous, Host: c.ip}}
	if t, ok := c.nc.(*tls.Conn); ok {
		if certs := t.ConnectionState().PeerCertificates; len(certs) > 0 {
			name, ok := c.lis.security.names.Principal(certs[0].RawSubject)
			if !ok {
				c.s.complaints.Warn("client certificate without a principal, connection closed", "remote", c.remote,
					"subject", api.Clip(certs[0].Subject.String()))
				c.s.audit.LoginFailed(c.Actor(), "TLS", "no principal for the certificate")
				return errNobody
			}
			id.Name, id.mechanism = name, "TLS"
			by := c.Actor()
			by.Principal = name
			c.s.audit.LoggedIn(by, "TLS")
		}
	}
	c.ident.Store(id)
	return nil
}

// allowed holds a request against the state of the login: before it nothing but what leads to it, after its end
// nothing but what renews it.
func (c *conn) allowed(key int16) error {
	switch key {
	case wire.KeyApiVersions, wire.KeySASLHandshake, wire.KeySASLAuthenticate:
		return nil
	}
	switch id := c.ident.Load(); {
	case id == nil:
		c.s.audit.DeniedAccess(c.Actor(), "unauthenticated")
		return errLoginFirst
	case id.expires != 0 && c.s.clk.Mono() > id.expires:
		c.s.audit.DeniedAccess(c.Actor(), "login-expired")
		return errExpired
	}
	return nil
}

// budgetOf is what a frame is charged to. Who has not logged in can neither keep out those who have, nor their logins.
func (c *conn) budgetOf(h wire.Head) *budget {
	switch {
	case c.ident.Load() != nil:
		return c.s.budget
	case c.lis.security.takesTokens() && h.Size <= loginBytes+oauth.TokenBytesMax:
	case h.Size > loginBytes:
		return c.s.strangers
	}
	return nil
}

// handleSASLHandshake begins a login, or the renewal of one.
func (s *Server) handleSASLHandshake(r *connRequest) kmsg.Response {
	req := r.Msg.(*kmsg.SASLHandshakeRequest)
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	c, sec := r.conn, &r.conn.lis.security
	resp.SupportedMechanisms = sec.mechanisms
	id := c.ident.Load()
	switch {
	case len(sec.mechanisms) == 0, id != nil && (id.expires == 0 || req.Version == 0): // renewed by version 1
		resp.ErrorCode = kerr.IllegalSaslState.Code // somebody who is in stays in
		return resp
	case c.login.exchange != nil:
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return r.lastAnswer(resp, 0)
	case !slices.Contains(sec.mechanisms, req.Mechanism), id != nil && id.mechanism != req.Mechanism:
		s.audit.LoginFailed(c.Actor(), "SASL", "unsupported mechanism")
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return r.lastAnswer(resp, 0)
	}
	c.login = login{mechanism: req.Mechanism, exchange: s.auth.NewLogin(req.Mechanism), bare: req.Version == 0}
	if req.Mechanism == oauth.Mechanism {
		c.login.exchange = sec.tokens.verifier.NewLogin(c.ctx)
	}
	return resp
}

// handleSASLAuthenticate takes the client's next token.
func (s *Server) handleSASLAuthenticate(r *connRequest) kmsg.Response {
	req := r.Msg.(*kmsg.SASLAuthenticateRequest)
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	resp.SASLAuthBytes = []byte{}
	c := r.conn
	if c.login.exchange == nil || c.login.bare {
		resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code,
			new("SaslAuthenticate without a SaslHandshake.")
		if c.ident.Load() != nil {
			return resp
		}
		return r.lastAnswer(resp, 0)
	}
	out, lifetime, err := c.step(req.SASLAuthBytes)
	if errors.Is(err, oauth.ErrUnavailable) {
		c.close(err) // clients retry after a lost connection, but give up after a failed login
	}
	if err != nil {
		resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
		resp.ErrorMessage = new("Authentication failed: " + c.login.fault(req.SASLAuthBytes, err) + ".")
		if c.login.rejectedToken() != nil {
			resp.ErrorMessage = new(oauth.Rejection)
		}
		return r.lastAnswer(resp, s.cfg.Security.FailDelay)
	}
	resp.SASLAuthBytes = api.OrBytes(out)
	if req.Version >= 1 {
		resp.SessionLifetimeMillis = lifetime.Milliseconds()
	}
	return resp
}

// step goes on with the exchange. After the last token the connection has its identity; lifetime is how long, 0 for
// ever. A renewal has to be by the same user.
func (c *conn) step(in []byte) (out []byte, lifetime time.Duration, err error) {
	if err := c.login.rejectedToken(); err != nil {
		return nil, 0, err // reported in the step before, since a client need not come back for this one
	}
	out, done, err := c.login.exchange.Step(in)
	was := c.ident.Load()
	if err == nil && done && was != nil && was.Name != c.login.exchange.Principal() {
		err = errOtherUser
	}
	if failure := cmp.Or(err, c.login.rejectedToken()); failure != nil {
		c.s.metrics.AuthFailed(c.login.mechanism)
		c.logFailedLogin(in, c.login.fault(in, failure))
		return out, 0, err
	}
	if !done {
		return out, 0, nil
	}
	id := &identity{Principal: auth.Principal{Name: c.login.exchange.Principal(), Host: c.ip},
		mechanism: c.login.mechanism, proof: c.login.exchange.Proof()}
	lifetime = c.lis.security.renew
	if token, ok := c.login.exchange.(*oauth.Login); ok {
		lifetime = c.lis.security.tokens.lifetime(token.Grant.Left(c.s.clk))
	}
	if lifetime > 0 {
		id.expires = c.s.clk.Mono() + lifetime
	}
	c.login = login{}
	c.ident.Store(id)
	c.s.audit.LoggedIn(c.Actor(), id.mechanism)
	c.s.log.Debug("logged in", "remote", c.remote, "principal", api.Clip(id.Name), "mechanism", id.mechanism)
	c.endIfRevoked() // the user may have changed during the exchange
	return out, lifetime, nil
}

// endRevokedLogins ends the connections of the users who were deleted or given another password.
func (s *Server) endRevokedLogins() {
	for _, c := range s.open() {
		c.endIfRevoked()
	}
}

// endIfRevoked reads no further request from a connection whose password is no longer stored. The requests that were
// read get their responses: one of them may be the change itself, and a producer must learn what was written.
func (c *conn) endIfRevoked() {
	if id := c.ident.Load(); id != nil && !c.draining.Load() && c.s.auth.Revoked(id.proof) {
		c.s.audit.DeniedAccess(c.Actor(), "login-revoked")
		c.drain()
	}
}

// lastAnswer closes the connection behind the answer, which leaves after a while: who guesses has to wait.
func (r *connRequest) lastAnswer(resp kmsg.Response, after time.Duration) kmsg.Response {
	r.Deferred = true
	r.noteErrors(resp)
	c, s := r.conn, r.slot
	answer := func() {
		s.msg, s.hangup = resp, true
		c.complete(s)
		c.signal()
	}
	if after <= 0 {
		answer()
	} else {
		c.s.clk.AfterFunc(after, answer)
	}
	return nil
}

// token reads one token without a header and answers it in the same form (SaslHandshake 0). Reader only, while no
// request is open.
func (c *conn) token() error {
	c.frameEnds.Store(int64(c.s.clk.Mono() + frameGrace))
	defer c.frameEnds.Store(0)
	in, err := wire.ReadToken(c.br, c.s.cfg.Limits.BeforeLogin)
	if err != nil {
		return err
	}
	out, _, err := c.step(in)
	if err != nil {
		if !c.s.sleep(c.s.cfg.Security.FailDelay) {
			return errStop
		}
		return err
	}
	sl := c.slots.reserve(wire.Header{}, c.s.clk.Mono(), 0)
	c.waiting.Add(1)
	sl.frame = wire.Token(out)
	c.complete(sl)
	c.slots.flush()
	return nil
}
