package broker

import (
	"maps"
	"slices"
	"strings"

	"sekali/internal/access/auth"
	"sekali/internal/broker/settings"
)

// warnSecurity logs the security settings and ACLs that have no effect, or another one than in Kafka.
func (s *Server) warnSecurity() {
	c := &s.cfg.Security
	used, namesProvider := map[string]bool{}, false
	for _, l := range slices.Concat(s.listeners, s.web.listeners) {
		name := strings.ToLower(settings.ListenerName(l.cfg.Name))
		own := c.ByListener[name]
		has := map[string]bool{"ssl": l.security.tls != nil, "sasl": len(l.security.mechanisms) > 0}
		used["ssl"], used["sasl"] = used["ssl"] || has["ssl"], used["sasl"] || has["sasl"]
		used["oauth"] = used["oauth"] || l.security.takesTokens()
		namesProvider = namesProvider || c.OAuthProviders(name)[0].Get(settings.OAuthKeysSetting) != ""

		s.warnUnused(settings.ListenerPrefix+name+".", own, has)
		_, overridden := own["ssl.client.auth"]
		if v := c.Of(name, "ssl.client.auth"); has["ssl"] && has["sasl"] && !overridden && v != "none" {
			s.log.Warn("ssl.client.auth="+v+" also applies to this SASL_SSL listener, unlike in Kafka",
				"listener", l.cfg.Name, "help", "to admit clients with a password and no certificate, set "+
					settings.ListenerPrefix+name+".ssl.client.auth=none; to keep this, set it to "+v)
		}
	}

	s.warnUnused("", c.Set, used)
	if namesProvider && !used["oauth"] {
		s.log.Warn("OAuth settings have no effect", "help", "add OAUTHBEARER to sasl.enabled.mechanisms of a SASL listener")
	}

	acls := s.auth.Find(auth.Filter{Type: auth.AnyResource, Pattern: auth.AnyPattern, Operation: auth.AnyOperation,
		Permission: auth.AnyPermission})
	if c.Authorizer == "" && c.Supers != "" {
		s.log.Warn("super.users has no effect without an authorizer", "help", "set authorizer.class.name=acl")
	}
	if c.Authorizer == "" && len(acls) > 0 { // as after an import without Kafka's server.properties
		s.log.Warn("ACLs are stored but not enforced: every client may do everything", "acls", len(acls),
			"help", "set authorizer.class.name=acl and super.users")
	}
	s.guard.WarnIdleACLs(acls)
}

// warnUnused logs the ssl.* and sasl.* settings that differ from their defaults although that layer is not used.
func (s *Server) warnUnused(prefix string, set map[string]string, used map[string]bool) {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(set)) {
		layer, _, _ := strings.Cut(name, ".")
		if (layer == "ssl" || layer == "sasl") && !used[layer] && set[name] != settings.ListenerDefault(name) {
			names = append(names, prefix+name)
		}
	}
	if len(names) > 0 {
		s.log.Warn("security settings have no effect: the listeners do not use their protocol",
			"settings", strings.Join(names, ","),
			"help", "choose SSL, SASL_PLAINTEXT or SASL_SSL in listeners or listener.security.protocol.map")
	}
}
