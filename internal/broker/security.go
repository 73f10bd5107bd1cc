package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/base/tlsconf"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
)

// listenerSecurity is what one listener asks of a connection. Immutable.
type listenerSecurity struct {
	tls        *tlsSource // nil: none
	mechanisms []string   // of SASL; empty: no login
	names      auth.NameRules
	renew      time.Duration // how long a login holds; 0: for ever
	tokens     tokenLogins
}

// requiresLogin reports whether every client must prove who it is.
func (sec listenerSecurity) requiresLogin() bool {
	return len(sec.mechanisms) > 0 || (sec.tls != nil && sec.tls.files.clients == tls.RequireAndVerifyClientCert)
}

// tellUnguarded says at start if a listener asks who connects while nothing asks what they may do.
func (s *Server) tellUnguarded() {
	s.warnSecurity()
	for _, l := range slices.Concat(s.listeners, s.web.listeners) {
		sec := &l.security
		asks := len(sec.mechanisms) > 0 || sec.tls != nil && sec.tls.files.clients != tls.NoClientCert
		if asks && s.cfg.Security.Authorizer == "" {
			s.log.Warn("everybody who has logged in may do everything", "listener", l.cfg.Name,
				"help", "set authorizer.class.name=acl and super.users")
		}
	}
}

// secured makes what a listener asks for; an error names the setting.
func (s *Server) secured(name string) (sec listenerSecurity, err error) {
	c := &s.cfg.Security
	protocol, err := c.Protocol(name)
	if err != nil {
		return sec, err
	}
	get := func(setting string) string { return c.Of(name, setting) }
	if protocol == settings.ProtocolSASL || protocol == settings.ProtocolSASLTLS {
		sec.mechanisms = settings.SplitList(get("sasl.enabled.mechanisms"))
		if len(sec.mechanisms) == 0 {
			return sec, fmt.Errorf("broker: listener %s: sasl.enabled.mechanisms is empty", name)
		}
		ms, err := settings.ParseBetween(get("connections.max.reauth.ms"), 0, math.MaxInt64)
		if err != nil {
			return sec, fmt.Errorf("broker: listener %s: connections.max.reauth.ms: %w", name, err)
		}
		sec.renew = time.Duration(min(ms, settings.LongestMs)) * time.Millisecond
	}
	if protocol != settings.ProtocolTLS && protocol != settings.ProtocolSASLTLS {
		return sec, nil
	}
	if sec.names, err = auth.ParseNameRules(get("ssl.principal.mapping.rules")); err != nil {
		return sec, fmt.Errorf("broker: listener %s: %w", name, err)
	}
	files := tlsFiles{clients: clientAuth[get("ssl.client.auth")], keyStorePassword: get(tlsconf.KeyStorePassword),
		keyPassword: get(tlsconf.KeyPassword), trustStorePassword: get(tlsconf.TrustStorePassword)}
	if err := files.chooseStores(&s.cfg, name); err != nil {
		return sec, fmt.Errorf("broker: listener %s: %w", name, err)
	}
	if files.policy, err = tlsconf.NewPolicy(get("ssl.enabled.protocols"), get("ssl.cipher.suites")); err != nil {
		return sec, fmt.Errorf("broker: listener %s: %w", name, err)
	}
	switch {
	case !files.hasKey():
		return sec, fmt.Errorf("broker: listener %s: %s needs ssl.keystore.location, a file with key and certificates",
			name, protocol)
	case files.clients != tls.NoClientCert && !files.hasTrust():
		return sec, fmt.Errorf("broker: listener %s: ssl.client.auth=%s needs ssl.truststore.location, a file with "+
			"the certificates of those who sign clients' certificates", name, get("ssl.client.auth"))
	}
	sec.tls, err = newTLSSource(files, s.cfg.Store.FS, s.clk, s.log)
	return sec, err
}

// secureAll is secured for every listener, in their order. A setting of a listener that does not exist would protect
// nothing, and is refused.
func (s *Server) secureAll() error {
	known := map[string]bool{}
	for _, l := range s.cfg.AllListeners() {
		sec, err := s.secured(settings.ListenerName(l.Name))
		if err != nil {
			return err
		}
		var shared bool
		if sec.tokens, shared = tokenLoginsOf(s.securities, settings.ListenerName(l.Name)); !shared {
			sec.tokens, err = openTokenLogins(&s.cfg, settings.ListenerName(l.Name), sec.mechanisms, s.hasPassword)
			if err != nil {
				return fmt.Errorf("broker: listener %s: %w", settings.ListenerName(l.Name), err)
			}
		}
		known[strings.ToLower(settings.ListenerName(l.Name))] = true
		s.securities = append(s.securities, sec)
	}
	for name, set := range s.cfg.Security.ByListener {
		for setting, value := range set {
			if !known[name] && !settings.IsOAuthDefault(setting, value) {
				return fmt.Errorf("broker: %s%s.%s: no listener is named %s", settings.ListenerPrefix, name, setting, name)
			}
		}
	}
	return s.nameListeners()
}

// nameListeners calls each listener that has no name PLAINTEXT. Nobody has chosen that protocol for it, so on a node
// with logins it is refused. ACLs would not close it, since one for User:* also admits clients without a login.
func (s *Server) nameListeners() error {
	c := &s.cfg
	if slices.ContainsFunc(s.securities, listenerSecurity.requiresLogin) {
		for i, l := range c.AllListeners() {
			if l.Name == "" && !s.securities[i].requiresLogin() {
				setting := choice(i < len(c.Listeners), "listeners", "sekali.http.listeners")
				return fmt.Errorf("broker: %[1]s would serve everybody without a login, although another listener asks "+
					"for one. Name its protocol in %[2]s: SASL_SSL://%[1]s for logins, or PLAINTEXT://%[1]s to leave it "+
					"open on purpose", l.Addr, setting)
			}
		}
	}

	for _, list := range []*[]Listener{&c.Listeners, &c.HTTP.Listeners} {
		*list = slices.Clone(*list) // the caller's configuration shares it
		for i, l := range *list {
			(*list)[i].Name = settings.ListenerName(l.Name)
		}
	}
	return nil
}

// storeLoginSecret gives all starts of all nodes the same made-up salts, if a listener asks for passwords.
func (s *Server) storeLoginSecret(ctx context.Context) error {
	if !slices.ContainsFunc(s.securities, func(sec listenerSecurity) bool { return len(sec.mechanisms) > 0 }) {
		return nil
	}
	return s.auth.EnsureSecret(ctx)
}

// hasPassword reports whether a user of that name is stored. Only logins call it, so the users are open by then.
func (s *Server) hasPassword(name string) bool {
	_, ok := s.auth.User(name)
	return ok
}

// clientAuth is what ssl.client.auth can be.
var clientAuth = map[string]tls.ClientAuthType{
	"none": tls.NoClientCert, "requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
}

// openAuth reads users and rules; an authorizer there is only if one is asked for.
func (s *Server) openAuth(ctx context.Context) (err error) {
	if s.auth, err = auth.Open(ctx, s.meta); err != nil {
		return fmt.Errorf("broker: %w", err)
	}
	s.auth.Changed = s.endRevokedLogins

	c := &s.cfg.Security
	if c.Authorizer == "" {
		return nil
	}
	supers, err := auth.ParseSupers(c.Supers)
	if err != nil {
		return fmt.Errorf("broker: super.users: %w", err)
	}
	supers[api.OwnerPrincipal] = true
	s.authorizer = &auth.Authorizer{Store: s.auth, Supers: supers, Open: c.Open}
	return nil
}
