package gate

import (
	"net/http"
	"strings"

	"sekali/internal/access/audit"
	"sekali/internal/web/problem"
)

// Actor is the caller as the audit log names it.
func (c Caller) Actor(via audit.Via) audit.Actor {
	return audit.Actor{Principal: c.Principal, Host: c.Host, Via: via, Listener: c.Listener, Mechanism: c.Mechanism}
}

// auditAdmission records the login of a request and its denial, as far as there was one. s is nil if the request was
// denied before its login.
func (g *Gate) auditAdmission(l *Listener, r *http.Request, s *session, rejected *problem.Problem) {
	log := g.cfg.Audit
	if log == nil {
		return
	}

	by := audit.Actor{Host: withoutPort(r.RemoteAddr), Via: audit.ViaHTTP, Listener: l.Name}
	if strings.HasPrefix(r.URL.Path, "/console") {
		by.Via = audit.ViaConsole
	}

	switch {
	case s != nil && s.proven:
		by.Principal, by.Mechanism = s.Principal, s.Mechanism
		log.LoggedIn(by, s.Mechanism)
	case s != nil && s.Mechanism != "":
		by.Principal = s.tried
		log.LoginFailed(by, s.Mechanism, s.fault)
	case rejected != nil && (rejected.Status == http.StatusUnauthorized || rejected.Status == http.StatusForbidden):
		log.DeniedAccess(by, rejected.Code)
	}
}
