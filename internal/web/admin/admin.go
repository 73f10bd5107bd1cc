// Package admin serves the operator's HTTP port: metrics, health and profiles.
package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/base/connlimit"
	"sekali/internal/vfs"
)

const (
	// adminHeaderTimeout and adminIdleTimeout bound how long an operator's connection may send a header, and idle.
	adminHeaderTimeout = 5 * time.Second
	adminIdleTimeout   = time.Minute
)

// Server answers operators over HTTP: /metrics in Prometheus' text form, /healthz (the process runs), /readyz
// (clients are served) and the profiles of net/http/pprof, and the console if it is set. It asks for no login, so its
// address should not be reachable by clients. Owner: the caller of Open; its goroutine ends with Close.
type Server struct {
	ln    net.Listener
	srv   *http.Server
	wg    sync.WaitGroup
	phase atomic.Int32
	check atomic.Pointer[func(inSync bool) string]
	mux   atomic.Pointer[http.ServeMux]

	waitsFor atomic.Pointer[string] // what holds up the start; nil or empty: nothing
	early    atomic.Bool            // the node that it is for has not taken it over yet

	console atomic.Pointer[http.Handler]
}

// The phases of a node as /readyz tells them.
const (
	phaseStarting int32 = iota
	phaseReady
	phaseStopping
)

// Open listens on addr and answers from then on; /readyz says no until the node is ready. route adds the metrics
// and the profiles. If it is nil, the port is early: see Route.
func Open(addr string, route func(*http.ServeMux)) (*Server, error) {
	ln, err := vfs.ListenTCP(context.Background(), addr)
	if err != nil {
		return nil, fmt.Errorf("admin port: %w", err)
	}
	a := &Server{ln: ln}
	a.Route(route)
	current := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { a.mux.Load().ServeHTTP(w, r) })
	a.srv = &http.Server{Handler: current, ReadHeaderTimeout: adminHeaderTimeout, IdleTimeout: adminIdleTimeout}
	bounded := connlimit.New(ln, connlimit.Admin)
	a.srv.ConnState = bounded.Track
	a.wg.Go(func() {
		_ = a.srv.Serve(bounded) // returns at close
	})
	return a, nil
}

// Route replaces the routes of the metrics and the profiles. With nil the port is early: it serves a node that has yet
// to join its cluster, and rejects all but the two probes. A scrape thus fails, and the alert on that fires.
func (a *Server) Route(route func(*http.ServeMux)) {
	mux := http.NewServeMux()
	if route != nil {
		route(mux)
		a.routeConsole(mux)
	} else {
		mux.HandleFunc("/", a.sayStarting)
	}
	mux.HandleFunc("GET /healthz", a.healthz)
	mux.HandleFunc("GET /readyz", a.readyz)

	a.mux.Store(mux)
	a.early.Store(route == nil)
}

// Waiting gives /readyz the reason why the start is held up, or with an empty one takes it back. Anybody may read it.
func (a *Server) Waiting(reason string) { a.waitsFor.Store(&reason) }

// Ready makes /readyz report that clients are served, unless Stopping came first.
func (a *Server) Ready() { a.phase.CompareAndSwap(phaseStarting, phaseReady) }

// Stopping makes /readyz report that clients are no longer served.
func (a *Server) Stopping() { a.phase.Store(phaseStopping) }

// SetCheck adds a condition to /readyz: notReady returns why the node is not ready, or nothing. inSync is true for
// /readyz?in-sync, which also asks that the node's replicas have caught up.
func (a *Server) SetCheck(notReady func(inSync bool) string) { a.check.Store(&notReady) }

// Addr is where the port listens.
func (a *Server) Addr() net.Addr { return a.ln.Addr() }

// healthz says that the process runs. With ?joined it also asks that the port is not early.
func (a *Server) healthz(w http.ResponseWriter, r *http.Request) {
	if a.early.Load() && r.URL.Query().Has("joined") {
		a.sayStarting(w, r)
		return
	}
	say(w, http.StatusOK, "ok")
}

func (a *Server) sayStarting(w http.ResponseWriter, _ *http.Request) {
	text := "starting"
	if reason := a.waitsFor.Load(); reason != nil && *reason != "" {
		text = "waiting for the cluster: " + *reason
	}
	say(w, http.StatusServiceUnavailable, text)
}

func (a *Server) readyz(w http.ResponseWriter, r *http.Request) {
	switch a.phase.Load() {
	case phaseReady:
		if check := a.check.Load(); check != nil {
			if why := (*check)(r.URL.Query().Has("in-sync")); why != "" {
				say(w, http.StatusServiceUnavailable, why)
				return
			}
		}
		say(w, http.StatusOK, "ready")
	case phaseStopping:
		say(w, http.StatusServiceUnavailable, "stopping")
	default:
		a.sayStarting(w, r)
	}
}

// say writes a one-line answer. A reader that went away is nobody's fault.
func say(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(code)
	_, _ = fmt.Fprintln(w, text)
}

// Close stops listening, lets answers under way finish until ctx ends, then cuts them off. It returns when no goroutine
// of the admin port is left.
func (a *Server) Close(ctx context.Context) error {
	a.phase.Store(phaseStopping)
	err := a.srv.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, a.srv.Close())
	}
	a.wg.Wait()
	return err
}
