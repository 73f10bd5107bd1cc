package settings

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/access/safeguard"
	"sekali/internal/base/tlsconf"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// listenerSetting is a setting that each listener may have of its own.
type listenerSetting struct {
	doc, value string // value: the default
	kind       kmsg.ConfigType
	check      func(string) error
}

// listenerSettings by name; a listener's own are listener.name.<name in small letters>.<setting>.
var listenerSettings = withOAuth(map[string]listenerSetting{
	"connections.max.reauth.ms": {"How long a SASL login lasts. With 0, it ends only when its OAuth token expires, " +
		"if it has one.", "0",
		kmsg.ConfigTypeLong, func(v string) error {
			_, err := ParseBetween(v, 0, math.MaxInt64)
			return err
		}},
	"sasl.enabled.mechanisms": {"Mechanisms of SASL listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER.",
		auth.ScramSHA256 + "," + auth.ScramSHA512, kmsg.ConfigTypeList, func(v string) error {
			return allOf(SplitList(v), append(slices.Clone(auth.Mechanisms), oauth.Mechanism))
		}},
	"ssl.client.auth": {"Whether clients present a certificate: none, requested or required.", "none",
		kmsg.ConfigTypeString, func(v string) error {
			return allOf([]string{v}, []string{"none", "requested",
				"required"})
		}},
	"ssl.enabled.protocols": {"Versions of TLS: TLSv1.2, TLSv1.3.", "TLSv1.2,TLSv1.3",
		kmsg.ConfigTypeList, func(v string) error {
			_, err := tlsconf.NewPolicy(v, "")
			return errors.Unwrap(err) // without the name of the setting
		}},
	"ssl.cipher.suites": {"Cipher suites by their standard names; empty: Go's defaults. A TLS version without a listed " +
		"suite is disabled.", "", kmsg.ConfigTypeList, func(v string) error {
		_, err := tlsconf.NewPolicy("", v)
		return errors.Unwrap(err) // without the name of the setting
	}},
	"ssl.protocol": {"TLSv1.3, TLSv1.2 or TLS. As in Kafka, a listener's versions are those of ssl.enabled.protocols.",
		"TLSv1.3", kmsg.ConfigTypeString, tlsconf.CheckProtocol},
	"principal.builder.class": {"How a connection gets its principal: only Kafka's default, the SASL user or the " +
		"certificate's name.", defaultPrincipalBuilder, kmsg.ConfigTypeClass, func(v string) error {
		if v != "" && v != defaultPrincipalBuilder {
			return fmt.Errorf("only %s is supported; ssl.principal.mapping.rules maps the names of certificates",
				defaultPrincipalBuilder)
		}
		return nil
	}},
	"ssl.keystore.location": {"PEM, JKS or PKCS#12 file with the private key and the certificates of this node; it is " +
		"read again when it has changed.", "", kmsg.ConfigTypeString, nil},
	"ssl.keystore.type":      {storeTypeDoc, "PEM", kmsg.ConfigTypeString, tlsconf.CheckStoreType},
	tlsconf.KeyStorePassword: {"Password of a JKS or PKCS#12 key store.", "", kmsg.ConfigTypePassword, nil},
	tlsconf.KeyPassword: {"Password of an encrypted private key; by default that of the key store.", "",
		kmsg.ConfigTypePassword, nil},
	tlsconf.InlineKey: {"The private key as PEM text, in place of ssl.keystore.location.", "",
		kmsg.ConfigTypePassword, ifGiven(tlsconf.CheckInlineKey)},
	tlsconf.InlineChain: {"The certificates of ssl.keystore.key as PEM text.", "",
		kmsg.ConfigTypePassword, ifGiven(tlsconf.CheckInlineCertificates)},
	tlsconf.InlineTrust: {"The CAs as PEM text, in place of ssl.truststore.location.", "",
		kmsg.ConfigTypePassword, ifGiven(tlsconf.CheckInlineCertificates)},
	"ssl.principal.mapping.rules": {"How a client certificate's distinguished name becomes a user's name: DEFAULT, or " +
		"RULE:pattern/replacement/[LU].", "DEFAULT", kmsg.ConfigTypeString, func(v string) error {
		_, err := auth.ParseNameRules(v)
		return err
	}},
	"ssl.truststore.location": {"PEM, JKS or PKCS#12 file with the CAs that sign clients' certificates; it is read " +
		"again when it has changed.", "", kmsg.ConfigTypeString, nil},
	"ssl.truststore.type":      {storeTypeDoc, "PEM", kmsg.ConfigTypeString, tlsconf.CheckStoreType},
	tlsconf.TrustStorePassword: {"Password of a JKS or PKCS#12 trust store.", "", kmsg.ConfigTypePassword, nil},
})

// ifGiven skips a check for the two values that Get returns of a secret, so that Set takes them back.
func ifGiven(check func(string) error) func(string) error {
	return func(v string) error {
		if v == "" || v == Hidden {
			return nil
		}
		return check(v)
	}
}

const storeTypeDoc = "PEM, JKS or PKCS12. The file's content decides how it is read."

const defaultPrincipalBuilder = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// storedForm gives the values that may be written in several ways their stored form.
var storedForm = map[string]func(string) string{
	"sasl.enabled.mechanisms": strings.ToUpper, "ssl.client.auth": strings.ToLower,
	"ssl.keystore.type": strings.ToUpper, "ssl.truststore.type": strings.ToUpper, oauthJAAS: withoutJAASOptions,
}

func allOf(words, known []string) error {
	for _, w := range words {
		if !slices.Contains(known, w) {
			return fmt.Errorf("%q is none of %s", w, strings.Join(known, ", "))
		}
	}
	if len(words) == 0 {
		return fmt.Errorf("empty")
	}
	return nil
}

// securitySettings are the rows of the table of settings about who may come in and what they may do.
func securitySettings() []Setting {
	all := []Setting{
		shared(boolean("allow.everyone.if.no.acl.found", "With an authorizer: a resource without ACLs is open to everybody.",
			func(c *Config) *bool { return &c.Security.Open })),
		{Name: "authorizer.class.name", Type: kmsg.ConfigTypeString, Shared: true,
			Doc: "acl, or Kafka's class name, switches ACLs on; empty: everybody may do everything.",
			get: func(c *Config) string { return c.Security.Authorizer },
			set: func(c *Config, v string) error {
				if v = strings.TrimSpace(v); v != "" && !slices.Contains(authorizers, v) {
					return fmt.Errorf("there is one authorizer, by the name of acl or %s", authorizers[1])
				}
				c.Security.Authorizer = v
				return nil
			}},
		withDefault(duration("connection.failed.authentication.delay.ms",
			"How long the response to a failed authentication is delayed.",
			0, func(c *Config) *time.Duration { return &c.Security.FailDelay }), failDelayDefault),
		{Name: "listener.security.protocol.map", Type: kmsg.ConfigTypeList,
			Doc: "The protocol of each listener: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. A listener without an " +
				"entry uses its name as its protocol.",
			get: getProtocols, set: setProtocols},
		clamped("sasl.server.max.receive.size", "The largest request before authentication.",
			1<<10, math.MaxInt32, func(c *Config) *int { return &c.Limits.BeforeLogin }),
		{Name: RemoveSecuritySetting, Type: kmsg.ConfigTypeList,
			Doc: "What the node had at its last start and is to run without: " + strings.Join(safeguard.Words(), ", ") +
				". Give it for one start.",
			get: func(c *Config) string { return strings.Join(c.removeSecurity, ",") }, set: setRemoveSecurity},
		{Name: "super.users", Type: kmsg.ConfigTypeString, Shared: true,
			Doc: "Principals that may do everything, whatever the ACLs say, as User:NAME;User:NAME.",
			get: func(c *Config) string { return c.Security.Supers },
			set: func(c *Config, v string) error {
				if _, err := auth.ParseSupers(v); err != nil {
					return err
				}
				c.Security.Supers = v
				return nil
			}},
	}
	for name := range listenerSettings {
		all = append(all, listenerScoped(name, name,
			func(c *Config) map[string]string { return c.Security.Set },
			func(c *Config, m map[string]string) { c.Security.Set = m }))
	}
	return all
}

func setRemoveSecurity(c *Config, v string) error {
	words := SplitList(strings.ToLower(v))
	if err := allOf(words, safeguard.Words()); err != nil && len(words) > 0 {
		return err
	}
	c.removeSecurity = words
	return nil
}

// listenerScoped is a setting of listenerSettings under a name. It is kept in the map that get gives; put takes another
// one in its place, since a Config is a value: what it shares with others stays as it is.
func listenerScoped(
	name, base string, get func(*Config) map[string]string, put func(*Config, map[string]string),
) Setting {
	row, _ := listenerRow(base)
	return Setting{Name: name, Type: row.kind, Doc: row.doc,
		get: func(c *Config) string {
			v, ok := get(c)[base]
			switch {
			case !ok:
				return row.value
			case v != "" && (strings.HasSuffix(base, ".password") || tlsconf.IsInline(base)):
				return Hidden // whatever shows settings asks here; a listener asks Security.Of
			}
			return v
		},
		set: func(c *Config, v string) error {
			v = strings.TrimSpace(v)
			if fold := storedForm[base]; fold != nil {
				v = fold(v)
			}
			if row.check != nil {
				if err := row.check(v); err != nil {
					return err
				}
			}
			put(c, with(get(c), base, v))
			return nil
		}}
}

// with is a copy of m that has v under k.
func with[V any](m map[string]V, k string, v V) map[string]V {
	next := make(map[string]V, len(m)+1)
	maps.Copy(next, m)
	next[k] = v
	return next
}

// ListenerPrefix begins the settings of one listener.
const ListenerPrefix = "listener.name."

// listenersOwn finds the setting of one listener by its name.
func listenersOwn(name string) (Setting, bool) {
	rest, ok := strings.CutPrefix(name, ListenerPrefix)
	listener, base, dot := strings.Cut(rest, ".")
	if _, known := listenerRow(base); !ok || !dot || !known || listener == "" {
		return Setting{}, false
	}
	listener = strings.ToLower(listener)
	return listenerScoped(name, base,
		func(c *Config) map[string]string { return c.Security.ByListener[listener] },
		func(c *Config, m map[string]string) {
			c.Security.ByListener = with(c.Security.ByListener, listener, m)
		}), true
}

// IsSetting reports whether there is a server-wide setting of that name that is not a default of the topic settings.
func IsSetting(name string) bool {
	_, ok := settingNamed(name)
	return ok
}

func getProtocols(c *Config) string {
	var all []string
	for l, p := range c.Security.Protocols {
		all = append(all, l+":"+p)
	}
	slices.Sort(all)
	return strings.Join(all, ",")
}

func setProtocols(c *Config, v string) error {
	next := map[string]string{}
	for part := range strings.SplitSeq(v, ",") {
		if strings.TrimSpace(part) == "" {
			continue
		}
		listener, protocol, ok := strings.Cut(strings.TrimSpace(part), ":")
		listener, protocol = strings.TrimSpace(listener), strings.ToUpper(strings.TrimSpace(protocol))
		if !ok || listener == "" || !slices.Contains(protocols, protocol) {
			return fmt.Errorf("%q is not LISTENER:PROTOCOL with a protocol of %s", part, strings.Join(protocols, ", "))
		}
		next[listener] = protocol
	}
	c.Security.Protocols = next
	return nil
}

// ListenerDefault is the default of a setting that each listener may have of its own.
func ListenerDefault(name string) string { return listenerSettings[name].value }
