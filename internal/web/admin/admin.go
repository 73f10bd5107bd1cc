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

	console atomic.Pointer[http.Handler]
}

// The phases of a node as /readyz tells them.
const (
	phaseStarting int32 = iota
	phaseReady
	phaseStopping
)

// Open listens on addr and answers from then on; /readyz says no until the node is ready. route adds the metrics
// and the profiles.
func Open(addr string, route func(*http.ServeMux)) (*Server, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("admin port: %w", err)
	}
	a := &Server{ln: ln}
	mux := http.NewServeMux()
	route(mux)
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { say(w, http.StatusOK, "ok") })
	mux.HandleFunc("GET /readyz", a.readyz)
	a.routeConsole(mux)
	a.srv = &http.Server{Handler: mux, ReadHeaderTimeout: adminHeaderTimeout, IdleTimeout: adminIdleTimeout}
	bounded := connlimit.New(ln, connlimit.Admin)
	a.srv.ConnState = bounded.Track
	a.wg.Go(func() {
		_ = a.srv.Serve(bounded) // returns at close
	})
	return a, nil
}

// Ready makes /readyz report that clients are served, unless Stopping came first.
func (a *Server) Ready() { a.phase.CompareAndSwap(phaseStarting, phaseReady) }

// Stopping makes /readyz report that clients are no longer served.
func (a *Server) Stopping() { a.phase.Store(phaseStopping) }

// SetCheck adds a condition to /readyz: notReady returns why the node is not ready, or nothing. inSync is true for
// /readyz?in-sync, which also asks that the node's replicas have caught up.
func (a *Server) SetCheck(notReady func(inSync bool) string) { a.check.Store(&notReady) }

// Addr is where the port listens.
func (a *Server) Addr() net.Addr { return a.ln.Addr() }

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
		say(w, http.StatusServiceUnavailable, "starting")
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
