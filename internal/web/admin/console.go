package admin

import "net/http"

const consolePath = "/console"

// SetConsole serves h under /console from now on.
func (a *Server) SetConsole(h http.Handler) { a.console.Store(&h) }

func (a *Server) routeConsole(mux *http.ServeMux) {
	mux.Handle("GET /{$}", http.RedirectHandler(consolePath, http.StatusFound))
	mux.HandleFunc(consolePath, a.serveConsole)
	mux.HandleFunc(consolePath+"/", a.serveConsole)
}

func (a *Server) serveConsole(w http.ResponseWriter, r *http.Request) {
	switch h := a.console.Load(); {
	case a.phase.Load() == phaseStopping:
		say(w, http.StatusServiceUnavailable, "stopping")
	case h == nil:
		say(w, http.StatusServiceUnavailable, "starting")
	default:
		(*h).ServeHTTP(w, r)
	}
}
