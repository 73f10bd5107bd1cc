package gate

import (
	"fmt"
	"net/http"
)

// The routes for load balancers. These send no login and any Host, so the routes tell nothing but a status.
const healthPath, readyPath = "/healthz", "/readyz"

func isProbe(r *http.Request) bool {
	return (r.URL.Path == healthPath || r.URL.Path == readyPath) &&
		(r.Method == http.MethodGet || r.Method == http.MethodHead)
}

func (g *Gate) serveProbe(w http.ResponseWriter, r *http.Request) {
	status, text := http.StatusOK, "ok"
	switch {
	case r.URL.Path == healthPath:
	case g.cfg.Ready(r.URL.Query().Has("in-sync")):
		text = "ready"
	default:
		status, text = http.StatusServiceUnavailable, "not ready"
	}

	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = fmt.Fprintln(w, text) // the client may be gone
}
