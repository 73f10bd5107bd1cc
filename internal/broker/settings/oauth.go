package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/kafkaconf"
	"sekali/internal/oauth"
)

// The settings that say where a provider's keys come from.
const (
	OAuthKeysSetting  = oauthPrefix + "jwks.endpoint.url"
	OAuthTrustSetting = "sekali.oauthbearer.truststore.location"
)

const (
	oauthPrefix     = "sasl.oauthbearer."
	mechanismPrefix = "oauthbearer." // follows listener.name.NAME.
	oauthJAAS       = mechanismPrefix + "sasl.jaas.config"
	oauthPackage    = "org.apache.kafka.common.security.oauthbearer."
	oauthModule     = oauthPackage + "OAuthBearerLoginModule"
)

// oauthSettings are the listener settings of OAUTHBEARER. An empty value stands for the default.
var oauthSettings = map[string]listenerSetting{
	OAuthKeysSetting: {"Where the OAuth provider publishes its keys: an https, http or file URL.", "",
		kmsg.ConfigTypeString, nil},
	OAuthTrustSetting: {"PEM file with the CAs of the OAuth provider's certificate; empty: the system's.", "",
		kmsg.ConfigTypeString, nil},
	oauthPrefix + "jwks.endpoint.refresh.ms": {"How often the provider's keys are loaded.", "3600000",
		kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "jwks.endpoint.retry.backoff.ms": {"The first pause after a failed load of the keys; it doubles.",
		"100", kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "jwks.endpoint.retry.backoff.max.ms": {"The longest pause after a failed load of the keys.", "10000",
		kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "expected.issuer":   {"The exact iss claim of a token.", "", kmsg.ConfigTypeString, nil},
	oauthPrefix + "expected.audience": {"A token's aud claim must have one of these.", "", kmsg.ConfigTypeList, nil},
	oauthPrefix + "allow.unverified.issuer": {"Accept any issuer if none is expected.", "false",
		kmsg.ConfigTypeBoolean, checkBool},
	oauthPrefix + "allow.unverified.audience": {"Accept any audience if none is expected.", "false",
		kmsg.ConfigTypeBoolean, checkBool},
	oauthPrefix + "clock.skew.seconds": {"How far a token's nbf claim may lie in the future.", "30",
		kmsg.ConfigTypeInt, checkUpTo(math.MaxInt32)},
	oauthPrefix + "sub.claim.name": {"The claim that holds the user's name.", "sub", kmsg.ConfigTypeString, nil},
	oauthPrefix + "scope.claim.name": {"The claim that holds the scope, which may be absent but not empty.", "scope",
		kmsg.ConfigTypeString, nil},
}

// oauthClasses are the lines by which a Kafka listener chooses what is built in here.
var oauthClasses = map[string]listenerSetting{
	"sasl.jaas.config": {"Only Kafka's OAuthBearerLoginModule.", "", kmsg.ConfigTypePassword, checkOAuthModule},
	"sasl.server.callback.handler.class": {"Only Kafka's OAuthBearerValidatorCallbackHandler.", "",
		kmsg.ConfigTypeClass, onlyOAuthClass("OAuthBearerValidatorCallbackHandler")},
	"sasl.login.callback.handler.class": {"Only Kafka's OAuthBearerLoginCallbackHandler; nodes need no tokens.", "",
		kmsg.ConfigTypeClass, onlyOAuthClass("OAuthBearerLoginCallbackHandler")},
}

func withOAuth(rows map[string]listenerSetting) map[string]listenerSetting {
	maps.Copy(rows, oauthSettings)
	return rows
}

// listenerRow finds a setting by what follows listener.name.NAME. in its name.
func listenerRow(name string) (listenerSetting, bool) {
	name, ofMechanism := strings.CutPrefix(name, mechanismPrefix)
	rows := listenerSettings
	if _, ok := oauthSettings[name]; ofMechanism && !ok && name != "connections.max.reauth.ms" {
		rows = oauthClasses
	}
	row, ok := rows[name]
	return row, ok
}

func checkUpTo(most int64) func(string) error {
	return func(v string) error {
		_, err := ParseBetween(v, 0, most)
		return err
	}
}

func checkBool(v string) error {
	_, err := parseBool(v)
	return err
}

func onlyOAuthClass(class string) func(string) error {
	return func(v string) error {
		if v != "" && v != oauthPackage+class && v != oauthPackage+"secured."+class {
			return fmt.Errorf("only %s%s is supported; the settings %s* say which tokens are accepted",
				oauthPackage, class, oauthPrefix)
		}
		return nil
	}
}

var (
	jaasModule    = regexp.MustCompile(`^` + regexp.QuoteMeta(oauthModule) + `\s`)
	jaasTLSOption = regexp.MustCompile(`\sssl\.[a-z.]+\s*=`)
)

// withoutJAASOptions drops the options of the login module, which are for a Kafka broker's own login and may hold its
// secret. It leaves a value as it is if checkOAuthModule rejects it.
func withoutJAASOptions(v string) string {
	if v == "" || checkOAuthModule(v) != nil {
		return v
	}
	return oauthModule + " required;"
}

func checkOAuthModule(v string) error {
	switch {
	case v != "" && !jaasModule.MatchString(v):
		return errors.New("only " + oauthModule + " is supported")
	case jaasTLSOption.MatchString(v):
		return errors.New("its ssl.* options are not read; name the provider's CA in " + OAuthTrustSetting)
	}
	return nil
}

// orOAuthDefault replaces an empty value of one of oauthSettings, under any prefix, by the default.
func orOAuthDefault(name, value string) string {
	_, base := kafkaconf.SplitListener(name)
	if row, ok := oauthSettings[strings.TrimPrefix(base, mechanismPrefix)]; ok && strings.TrimSpace(value) == "" {
		return row.value
	}
	return value
}

// IsOAuthDefault reports whether a listener's setting is one of OAuth's, with a value that asks for nothing.
func IsOAuthDefault(name, value string) bool {
	kafka, _ := kafkaconf.Lookup(name)
	return strings.HasPrefix(name, oauthPrefix) && (value == "" || kafka.IsDefault(value))
}

// OfOAuth is the value of a setting for the OAUTHBEARER logins of one listener.
func (c *Security) OfOAuth(listener, name string) string {
	if v, ok := c.ByListener[strings.ToLower(listener)][mechanismPrefix+name]; ok {
		return v
	}
	return c.Of(listener, name)
}

// OAuth returns which tokens a listener accepts, without Load, Clock and Log, and how long a login holds at most.
func (c *Security) OAuth(listener string) (o oauth.Config, renew time.Duration, err error) {
	get := func(name string) string { return c.OfOAuth(listener, oauthPrefix+name) }
	span := func(name string, unit time.Duration) time.Duration {
		n, bad := ParseBetween(c.OfOAuth(listener, name), 0, math.MaxInt64)
		if bad != nil {
			err = fmt.Errorf("%s: %w", name, bad)
		}
		return time.Duration(min(n, LongestMs/unit.Milliseconds())) * unit
	}
	o = oauth.Config{
		Issuer: get("expected.issuer"), Audiences: SplitList(get("expected.audience")),
		SubjectClaim: get("sub.claim.name"), ScopeClaim: get("scope.claim.name"),
		Skew:       span(oauthPrefix+"clock.skew.seconds", time.Second),
		Refresh:    span(oauthPrefix+"jwks.endpoint.refresh.ms", time.Millisecond),
		Backoff:    span(oauthPrefix+"jwks.endpoint.retry.backoff.ms", time.Millisecond),
		BackoffMax: span(oauthPrefix+"jwks.endpoint.retry.backoff.max.ms", time.Millisecond),
	}
	renew = span("connections.max.reauth.ms", time.Millisecond)
	require := func(claim string, given bool) error {
		if given || strings.EqualFold(get("allow.unverified."+claim), "true") {
			return nil
		}
		return fmt.Errorf("OAUTHBEARER needs %[1]sexpected.%[2]s; to accept any %[2]s, set "+
			"%[1]sallow.unverified.%[2]s=true", oauthPrefix, claim)
	}
	return o, renew, cmp.Or(err, require("issuer", o.Issuer != ""), require("audience", len(o.Audiences) > 0))
}
