package gate

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"sync"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
	"sekali/internal/web/problem"
)

// rememberFor is how long a checked password is accepted without the cost of PBKDF2.
const rememberFor = 5 * time.Minute

// Caller is who sent a request, from where, and to which listener.
type Caller struct {
	Principal string // "User:alice"
	Host      string // an IP address
	Listener  string
	Mechanism string // of the login; empty if the request had no credentials
}

type session struct {
	Caller
	proven bool        // by a password, a token or a certificate
	valid  func() bool // nil: for ever

	fault string // why the login failed; it holds no secret
	tried string // the principal whose password was wrong
}

type sessionKey struct{}

// CallerOf returns the caller of the request that ctx belongs to; false: it did not come through a gate.
func CallerOf(ctx context.Context) (Caller, bool) {
	if s, ok := ctx.Value(sessionKey{}).(*session); ok {
		return s.Caller, true
	}
	return Caller{}, false
}

// WithCaller returns a context for which CallerOf returns c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, sessionKey{}, &session{Caller: c})
}

// Revoked reports whether the user of the request has been deleted, or given another password, since the login,
// or whether the token has expired.
func Revoked(ctx context.Context) bool {
	s, ok := ctx.Value(sessionKey{}).(*session)
	return ok && s.valid != nil && !s.valid()
}

func (g *Gate) login(l *Listener, out http.Header, r *http.Request) (*session, *problem.Problem) {
	s := &session{Caller: Caller{Principal: auth.Anonymous, Host: withoutPort(r.RemoteAddr), Listener: l.Name}}
	switch {
	case l.Tokens != nil:
		return s, g.loginByToken(l, s, out, r)
	case l.Passwords:
		return s, g.loginByPassword(s, out, r)
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		s.Mechanism = "TLS"
		s.Principal, s.proven = l.Names.Principal(r.TLS.PeerCertificates[0].RawSubject)
		if !s.proven {
			s.fault = "no principal for the certificate"
			g.cfg.Warn("client certificate without a principal", "remote", r.RemoteAddr, "listener", l.Name)
			return s, problem.New(http.StatusForbidden, "denied",
				"no rule of ssl.principal.mapping.rules matches the client's certificate")
		}
	}
	return s, nil
}

func (g *Gate) loginByPassword(s *session, out http.Header, r *http.Request) *problem.Problem {
	detail := "send a user and a password by Basic authentication"
	if name, password, given := r.BasicAuth(); given {
		s.Mechanism = "Basic"
		if stored, ok := g.passwords.check(name, password); ok {
			s.Principal, s.proven = auth.UserPrefix+name, true
			s.valid = func() bool { return g.passwords.fingerprint(name) == stored }
			return nil
		}

		s.fault = "invalid credentials"
		if _, exists := g.cfg.Users.User(name); exists { // the name of no user may be a password in the wrong field
			s.tried = auth.UserPrefix + name
		}
		g.cfg.LoginFailed(false)
		g.cfg.Warn("login failed, connection closed", "remote", s.Host, "listener", s.Listener,
			"mechanism", "Basic", "principal", s.tried)
		// Not cut short by the request's context, which a client can end and still read the response.
		clock.SleepUnless(g.cfg.Clock, g.cfg.FailDelay, g.closing)
		out.Set("Connection", "close")
		detail = "wrong user or password"
	}

	out.Set("WWW-Authenticate", `Basic realm="sekali", charset="UTF-8"`)
	return problem.New(http.StatusUnauthorized, "unauthenticated", "%s", detail)
}

type digest = [sha256.Size]byte

// passwords checks passwords against the stored users. It remembers right ones by a keyed hash that covers the user's
// credentials, so a change of those ends the memory.
type passwords struct {
	users  *auth.Store
	clk    clock.Clock
	secret []byte

	mu     sync.Mutex
	known  map[digest]struct{}
	forget time.Duration // when known is emptied
}

func newPasswords(users *auth.Store, clk clock.Clock) *passwords {
	return &passwords{users: users, clk: clk, secret: []byte(rand.Text()), known: map[digest]struct{}{}}
}

// fingerprint changes with the credentials of a user.
func (p *passwords) fingerprint(name string) digest {
	all, _ := p.users.User(name)
	var keys []byte
	for _, c := range all {
		keys = append(keys, c.StoredKey...)
	}
	return sha256.Sum256(keys)
}

// check also returns the fingerprint that the password was checked against.
func (p *passwords) check(name, password string) (stored digest, ok bool) {
	stored, plain := p.fingerprint(name), []byte("\x00"+name+"\x00"+password)
	mac := hmac.New(sha256.New, p.secret)
	_, _ = mac.Write(append(stored[:], plain...)) // never fails
	key := digest(mac.Sum(nil))

	p.mu.Lock()
	if now := p.clk.Mono(); now >= p.forget {
		clear(p.known)
		p.forget = now + rememberFor
	}
	_, ok = p.known[key]
	p.mu.Unlock()
	if ok {
		return stored, true
	}

	if _, done, err := p.users.NewLogin(auth.Plain).Step(plain); err != nil || !done {
		return stored, false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.known[key] = struct{}{}
	return stored, true
}
