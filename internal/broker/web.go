package broker

import (
	"context"
	"fmt"
	"net/http"

	"sekali/internal/broker/settings"
	"sekali/internal/metrics"
	"sekali/internal/vfs"
	webapi "sekali/internal/web/api"
	"sekali/internal/web/console"
	webgate "sekali/internal/web/gate"
)

// web is the HTTP side of a server; the zero value has no listener. Open sets it.
type web struct {
	listeners []*listener
	gate      *webgate.Gate
	api       *webapi.API
}

// HTTPURLs are those of the HTTP listeners, such as http://127.0.0.1:8080, in the order of Config.HTTP.Listeners.
func (s *Server) HTTPURLs() []string {
	var all []string
	for _, l := range s.web.listeners {
		all = append(all, choice(l.security.tls != nil, "https://", "http://")+l.ln.Addr().String())
	}
	return all
}

// webRoutes are the handlers of the HTTP listeners, by the patterns of http.ServeMux.
func (s *Server) webRoutes() map[string]http.Handler {
	routes := s.web.api.Routes()
	pages := s.newConsole().Listener()
	routes[console.Path], routes[console.Path+"/"] = pages, pages
	return routes
}

// openWeb listens for HTTP, if the configuration asks for it.
func (s *Server) openWeb(ctx context.Context) error {
	c := &s.cfg.HTTP
	if len(c.Listeners) == 0 {
		return nil
	}

	var open []webgate.Listener
	for i, cfg := range c.Listeners {
		// securities has those of the Kafka listeners first.
		l := &listener{cfg: cfg, ln: cfg.Ln, security: s.securities[len(s.cfg.Listeners)+i]}
		if l.ln == nil {
			var err error
			l.ln, err = vfs.ListenTCP(ctx, cfg.Addr)
			if err != nil {
				return fmt.Errorf("broker: sekali.http.listeners: %w", err)
			}
		}
		s.web.listeners = append(s.web.listeners, l)

		g := webgate.Listener{Name: settings.ListenerName(cfg.Name), Ln: l.ln, Passwords: l.security.takesPasswords(),
			Tokens: l.security.tokens.verifier, Names: l.security.names}
		if l.security.tls != nil {
			g.TLS = l.security.tls.outer
		}
		open = append(open, g)
	}

	s.web.api = s.newAPI()
	s.web.gate = webgate.New(webgate.Config{
		Listeners: open, Routes: s.webRoutes(), Hosts: c.Hosts, Users: s.auth, Audit: s.audit, Clock: s.clk,
		Timeout: c.Timeout, IdleMax: min(s.cfg.IdleMax, httpIdleMax), FailDelay: s.cfg.Security.FailDelay,
		Admit: s.admitWeb, Served: s.metrics.WatchHTTP(s.web.api.Streams).Served, Warn: s.complaints.WarnOnce,
		Ready:       func(inSync bool) bool { return !s.clustered || s.reporter.NotReady(inSync) == "" },
		TokenFailed: func() { s.metrics.AuthFailed(metrics.AuthBearer) },
		LoginFailed: func(handshake bool) { s.metrics.AuthFailed(choice(handshake, metrics.AuthTLS, metrics.AuthBasic)) },
	})
	s.warnOpenWeb()
	return nil
}

// httpIdleMax keeps "never" of connections.max.idle.ms from overflowing a deadline.
const httpIdleMax = 1 << 60

// warnOpenWeb logs each HTTP listener to which clients send their secrets in the clear.
func (s *Server) warnOpenWeb() {
	for _, l := range s.web.listeners {
		if len(l.security.mechanisms) > 0 && l.security.tls == nil && !isLoopback(hostOf(l.ln.Addr())) {
			s.log.Warn("HTTP "+choice(l.security.takesPasswords(), "passwords", "tokens")+" cross the network unencrypted",
				"address", l.ln.Addr(), "help", "use SASL_SSL")
		}
	}
}

// admitWeb counts an HTTP connection against the limits of all connections.
func (s *Server) admitWeb(listener, ip string) (leave func(), ok bool) {
	s.paceAccept()
	if !s.withinConnectionQuota(listener, ip) || !s.enter(listener, ip) {
		return nil, false
	}
	s.metrics.ConnOpened()
	return func() {
		s.door.leave(ip)
		s.metrics.ConnClosed()
	}, true
}

func (s *Server) serveWeb() {
	if s.web.gate == nil {
		return
	}
	s.web.gate.Serve()
	for _, url := range s.HTTPURLs() {
		s.log.Info("http listening", "url", url)
	}
}

// stopWeb ends long polls and streams, and lets writes under way finish while the node still serves them.
func (s *Server) stopWeb(ctx context.Context) {
	if s.web.gate == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, drainMax)
	defer cancel()
	s.web.gate.Close(ctx)
}

// releaseWeb closes the listeners and waits for the handlers. It comes after stopWeb, or after an Open that failed.
func (s *Server) releaseWeb() {
	for _, l := range s.web.listeners {
		_ = l.ln.Close() // closed already, but after a failed Open
	}
	if s.web.gate != nil {
		s.web.gate.Wait()
	}
}

func choice(is bool, yes, no string) string {
	if is {
		return yes
	}
	return no
}
