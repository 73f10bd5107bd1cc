// Package gate runs the HTTP listeners. A request reaches a route only after the connection limits, the guards against
// pages of another origin, and the login. The routes themselves are other packages'.
package gate

import (
	"context"
	"crypto/tls"
	"errors"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/clock"
	"sekali/internal/web/problem"
)

// headerBytesMax bounds the request line and the headers together.
const headerBytesMax = 32 << 10

// Listener is an open socket and what it asks of clients.
type Listener struct {
	Name      string
	Ln        net.Listener
	TLS       *tls.Config     // nil: none
	Passwords bool            // Basic authentication; otherwise the name in the client's certificate, or nobody's
	Tokens    *oauth.Verifier // of bearer tokens, with or without Passwords; nil: none
	Names     auth.NameRules  // of certificates
}

// Config is what a Gate needs. All functions must be set.
type Config struct {
	Listeners []Listener
	Routes    map[string]http.Handler // by the patterns of http.ServeMux
	Hosts     []string                // names that callers without a login may use, beside localhost and addresses
	Users     *auth.Store
	Audit     *audit.Log // nil: off
	Clock     clock.Clock

	Timeout   time.Duration // for reading a request, and for each write to a socket
	IdleMax   time.Duration
	FailDelay time.Duration // of a failed login

	// Admit decides on a new connection from an address; leave is called once when an admitted one is closed.
	Admit func(listener, host string) (leave func(), ok bool)
	// Ready reports whether the node serves clients, and with inSync whether its replicas have caught up too.
	Ready func(inSync bool) bool
	// Served is called after each request, with the pattern of its route.
	Served func(route string, status int, took time.Duration)
	// LoginFailed is called for a wrong password, or a failed handshake.
	LoginFailed func(handshake bool)
	// TokenFailed is called for a bearer token that is not accepted.
	TokenFailed func()
	// Warn logs what clients can provoke, so it must limit its rate.
	Warn func(msg string, args ...any)
}

// Gate serves the listeners of a Config. Owner: the caller of New, who calls Close once.
type Gate struct {
	idle      idleConns
	cfg       Config
	mux       *http.ServeMux
	origins   *http.CrossOriginProtection
	passwords *passwords
	servers   []*http.Server
	cancel    context.CancelFunc // of every request's context
	closing   <-chan struct{}
	running   sync.WaitGroup // acceptors and connections
}

// New returns a gate that accepts nothing before Serve. It takes over the listeners.
func New(c Config) *Gate {
	g := &Gate{cfg: c, mux: http.NewServeMux(), origins: http.NewCrossOriginProtection(),
		passwords: newPasswords(c.Users, c.Clock)}
	for pattern, h := range c.Routes {
		g.mux.Handle(pattern, h)
	}
	g.mux.HandleFunc("/", unknownPath)

	var base context.Context
	base, g.cancel = context.WithCancel(context.Background())
	g.closing = base.Done()
	for _, l := range c.Listeners {
		g.servers = append(g.servers, &http.Server{
			Handler:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { g.serve(&l, w, r) }),
			ReadTimeout: c.Timeout, IdleTimeout: c.IdleMax, MaxHeaderBytes: headerBytesMax,
			BaseContext: func(net.Listener) context.Context { return base },
			ConnState:   g.countConn, ErrorLog: log.New(serverLog{&g.cfg, l.Name}, "", 0),
		})
	}
	return g
}

// Serve begins to accept connections, and returns.
func (g *Gate) Serve() {
	for i, l := range g.cfg.Listeners {
		g.running.Go(func() {
			err := g.servers[i].Serve(acceptor{Listener: l.Ln, cfg: &g.cfg, name: l.Name, tls: l.TLS})
			if !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
				g.cfg.Warn("HTTP listener failed", "listener", l.Name, "err", err)
			}
		})
	}
}

func (g *Gate) countConn(nc net.Conn, state http.ConnState) {
	g.idle.track(nc, state, g.cfg.Clock.Mono())
	switch state {
	case http.StateNew:
		g.running.Add(1)
	case http.StateClosed, http.StateHijacked:
		g.running.Done()
	}
}

// Close stops accepting and cancels the contexts of all requests. Their responses may leave until ctx ends; then the
// connections are closed. Wait returns when the last handler has.
func (g *Gate) Close(ctx context.Context) {
	g.cancel()
	var closing sync.WaitGroup
	for i, srv := range g.servers {
		closing.Go(func() {
			if srv.Shutdown(ctx) != nil {
				_ = srv.Close() // its errors are those of the listener, which is closed
			}
			_ = g.cfg.Listeners[i].Ln.Close() // open if it was never served
		})
	}
	closing.Wait()
}

// Wait returns when no goroutine of a closed gate is left.
func (g *Gate) Wait() { g.running.Wait() }

func (g *Gate) serve(l *Listener, w http.ResponseWriter, r *http.Request) {
	began, out := g.cfg.Clock.Mono(), &recorder{ResponseWriter: w, status: http.StatusOK}
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")

	if isProbe(r) {
		g.serveProbe(out, r)
		g.cfg.Served(r.URL.Path, out.status, g.cfg.Clock.Mono()-began)
		return
	}

	s, rejected := g.admit(l, h, r)
	g.auditAdmission(l, r, s, rejected)
	if rejected != nil {
		_, r.Pattern = g.mux.Handler(r)
		rejected.Write(out)
	} else {
		r = r.WithContext(context.WithValue(r.Context(), sessionKey{}, s))
		g.mux.ServeHTTP(out, r)
	}

	route := r.Pattern
	if g.cfg.Routes[route] == nil {
		route = "other" // a redirect's pattern may be the client's path
	}
	g.cfg.Served(route, out.status, g.cfg.Clock.Mono()-began)

	// The rest of a rejected request is read only if the response has a length, and so is complete once it is flushed.
	if out.status >= http.StatusBadRequest && r.ContentLength != 0 && h.Get("Content-Length") != "" {
		discardBody(w, r)
	}
}

// admit applies the guards and the login. A failed login returns its session too, for the audit log.
func (g *Gate) admit(l *Listener, out http.Header, r *http.Request) (*session, *problem.Problem) {
	if p := g.checkOrigin(r); p != nil {
		return nil, p
	}

	s, p := g.login(l, out, r)
	if p != nil {
		return s, p
	}

	// DNS rebinding gains a page nothing but the rights of a caller without a login, so only such a caller is checked.
	if !s.proven {
		if p := g.checkHost(r.Host); p != nil {
			return nil, p
		}
	}
	return s, checkBody(r)
}

func unknownPath(w http.ResponseWriter, _ *http.Request) {
	problem.New(http.StatusNotFound, "unknown-route", "no such route; /v1/openapi.json lists them").Write(w)
}

// recorder notes the status of a response.
type recorder struct {
	http.ResponseWriter
	status int
}

func (r *recorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// serverLog takes the lines of net/http, which reports failed handshakes in no other way.
type serverLog struct {
	cfg      *Config
	listener string
}

func (l serverLog) Write(b []byte) (int, error) {
	line := strings.TrimSpace(string(b))
	rest, handshake := strings.CutPrefix(line, "http: TLS handshake error from ")
	switch remote, reason, _ := strings.Cut(rest, ": "); {
	case !handshake:
		l.cfg.Warn("HTTP server", "listener", l.listener, "err", line)
	case reason != "EOF" && !strings.HasSuffix(reason, "connection reset by peer"): // as from a TCP probe
		l.cfg.Audit.LoginFailed(audit.Actor{Host: withoutPort(remote), Via: audit.ViaHTTP, Listener: l.listener},
			"TLS", "handshake failed")
		l.cfg.LoginFailed(true)
		l.cfg.Warn("TLS handshake failed, connection closed", "remote", remote, "listener", l.listener, "err", reason)
	}
	return len(b), nil
}
