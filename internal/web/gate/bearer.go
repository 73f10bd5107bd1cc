package gate

import (
	"errors"
	"net/http"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/clock"
	"sekali/internal/web/problem"
)

// loginByToken serves a listener that takes tokens (RFC 6750), and perhaps passwords too. A token counts only in the
// Authorization header, because URLs end up in logs.
func (g *Gate) loginByToken(l *Listener, s *session, out http.Header, r *http.Request) *problem.Problem {
	token, given := oauth.BearerToken(r.Header.Get("Authorization"))
	if !given {
		p := problem.New(http.StatusUnauthorized, "unauthenticated", "send the header Authorization: Bearer TOKEN")
		if l.Passwords {
			p = g.loginByPassword(s, out, r)
		}
		if p != nil {
			out.Add("WWW-Authenticate", `Bearer realm="sekali"`)
		}
		return p
	}

	s.Mechanism = "Bearer"
	grant, err := l.Tokens.Verify(r.Context(), token)
	if err == nil {
		s.Principal, s.proven = auth.UserPrefix+grant.Name, true
		s.valid = func() bool { return grant.Left(g.cfg.Clock) > 0 }
		return nil
	}

	s.fault = err.Error()
	g.cfg.TokenFailed()
	g.cfg.Warn("login failed, connection closed", "remote", s.Host, "listener", s.Listener,
		"mechanism", "Bearer", "err", err)
	clock.SleepUnless(g.cfg.Clock, g.cfg.FailDelay, g.closing)

	out.Set("Connection", "close")
	if errors.Is(err, oauth.ErrUnavailable) {
		return problem.New(http.StatusServiceUnavailable, "unavailable", "%v", err)
	}
	out.Set("WWW-Authenticate", `Bearer error="invalid_token"`)
	return problem.New(http.StatusUnauthorized, "unauthenticated", "the token is not accepted; the node's log says why")
}
