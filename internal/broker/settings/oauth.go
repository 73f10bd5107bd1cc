package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/oauth"
	"sekali/internal/broker/kafkaconf"
)

// The settings that say where a provider's keys come from.
const (
	OAuthKeysSetting  = oauthPrefix + "jwks.endpoint.url"
	OAuthTrustSetting = "sekali.oauthbearer.truststore.location"
	OAuthTokenSetting = "sekali.oauthbearer.jwks.token.file"
)

const (
	oauthPrefix     = "sasl.oauthbearer."
	mechanismPrefix = "oauthbearer." // follows listener.name.NAME.
	oauthJAAS       = mechanismPrefix + "sasl.jaas.config"
	oauthPackage    = "org.apache.kafka.common.security.oauthbearer."
	oauthModule     = oauthPackage + "OAuthBearerLoginModule"

	requiredTypeSetting    = "sekali.oauthbearer.required.type"
	requiredClaimsSetting  = "sekali.oauthbearer.required.claims"
	principalPrefixSetting = "sekali.oauthbearer.principal.prefix"
	sharedNamesSetting     = "sekali.oauthbearer.allow.password.users"
)

// providerSetting matches what follows listener.name.NAME. in a setting of a named provider.
var providerSetting = regexp.MustCompile(`^provider\.([a-z0-9-]{1,64})\.(.+)$`)

// oauthSettings are the listener settings of OAUTHBEARER. An empty value stands for the default.
var oauthSettings = map[string]listenerSetting{
	OAuthKeysSetting: {"Where the OAuth provider publishes its keys: an https, http or file URL.", "",
		kmsg.ConfigTypeString, nil},
	OAuthTrustSetting: {"PEM file with the CAs of the OAuth provider's certificate; empty: the system's.", "",
		kmsg.ConfigTypeString, nil},
	OAuthTokenSetting: {"File with a bearer token that is sent for the provider's keys, as Kubernetes requires.", "",
		kmsg.ConfigTypeString, nil},
	requiredTypeSetting: {"The typ header that a token must have, such as at+jwt; empty: any.", "",
		kmsg.ConfigTypeString, nil},
	requiredClaimsSetting: {"A token must meet all of these conditions, each written as CLAIM, CLAIM=VALUE or " +
		"!CLAIM.", "",
		kmsg.ConfigTypeList, checkRequirements},
	principalPrefixSetting: {"What goes before a token's subject in its principal.", "", kmsg.ConfigTypeString, nil},
	sharedNamesSetting: {"Accept a token whose principal is that of a user with a password, and give it that user's " +
		"rights.", "false", kmsg.ConfigTypeBoolean, checkBool},
	oauthPrefix + "jwks.endpoint.refresh.ms": {"How often the provider's keys are loaded.", "3600000",
		kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "jwks.endpoint.retry.backoff.ms": {"The first pause after a failed load of the keys; it doubles.",
		"100", kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "jwks.endpoint.retry.backoff.max.ms": {"The longest pause after a failed load of the keys.", "10000",
		kmsg.ConfigTypeLong, checkUpTo(math.MaxInt64)},
	oauthPrefix + "expected.issuer":   {"The exact iss claim of a token.", "", kmsg.ConfigTypeString, nil},
	oauthPrefix + "expected.audience": {"A token's aud claim must have one of these.", "", kmsg.ConfigTypeList, nil},
	oauthPrefix + "allow.unverified.issuer": {"Accept tokens of any issuer if sasl.oauthbearer.expected.issuer is " +
		"not set.", "false",
		kmsg.ConfigTypeBoolean, checkBool},
	oauthPrefix + "allow.unverified.audience": {"Accept tokens for any audience if " +
		"sasl.oauthbearer.expected.audience is not set.", "false",
		kmsg.ConfigTypeBoolean, checkBool},
	oauthPrefix + "clock.skew.seconds": {"How far a token's nbf claim may lie in the future.", "30",
		kmsg.ConfigTypeInt, checkUpTo(math.MaxInt32)},
	oauthPrefix + "sub.claim.name": {"The claim that holds the user's name.", "sub", kmsg.ConfigTypeString, nil},
	oauthPrefix + "scope.claim.name": {"The claim that holds the scope, whose words can be required one by one.", "scope",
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
	if m := providerSetting.FindStringSubmatch(name); m != nil {
		row, ok := oauthSettings[m[2]]
		return row, ok
	}

	// The prefix "oauthbearer." may precede the OAuth settings, connections.max.reauth.ms and the choice of classes.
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

func checkRequirements(v string) error {
	_, err := oauth.ParseRequirements(SplitList(v))
	return err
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
	base = providerSetting.ReplaceAllString(base, "$2")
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

// OAuthRenewal returns how long a login by token holds at most on a listener, or 0.
func (c *Security) OAuthRenewal(listener string) (time.Duration, error) {
	return OAuthProvider{security: c, listener: listener}.span("connections.max.reauth.ms", time.Millisecond)
}

// OAuthProvider is the settings of one provider on one listener.
type OAuthProvider struct {
	Name string // empty for the one that Kafka's settings describe

	security *Security
	listener string
}

// OAuthProviders returns at least one provider. Beside named ones, the unnamed one counts only if it has keys.
func (c *Security) OAuthProviders(listener string) (all []OAuthProvider) {
	names := map[string]bool{}
	for setting := range c.ByListener[strings.ToLower(listener)] {
		if m := providerSetting.FindStringSubmatch(setting); m != nil {
			names[m[1]] = true
		}
	}
	if len(names) == 0 || c.OfOAuth(listener, OAuthKeysSetting) != "" {
		names[""] = true
	}

	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, OAuthProvider{name, c, listener})
	}
	return all
}

// Get returns a setting. A named provider inherits none, or it could be sent the bearer token of another. Its users
// have its name as their prefix by default, so that adding it gives away no existing user's rights.
func (p OAuthProvider) Get(name string) string {
	if p.Name == "" {
		return p.security.OfOAuth(p.listener, name)
	}
	if v, ok := p.security.ByListener[strings.ToLower(p.listener)]["provider."+p.Name+"."+name]; ok {
		return v
	}
	if name == principalPrefixSetting {
		return p.Name + ":"
	}
	return oauthSettings[name].value
}

// span reads a setting that is a number of units, and cuts it at LongestMs.
func (p OAuthProvider) span(name string, unit time.Duration) (time.Duration, error) {
	n, err := ParseBetween(p.Get(name), 0, math.MaxInt64)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	return time.Duration(min(n, LongestMs/unit.Milliseconds())) * unit, nil
}

// Config returns which of the provider's tokens are accepted, without HasPassword, Load, Clock and Log.
func (p OAuthProvider) Config() (o oauth.Config, _ error) {
	required, err := oauth.ParseRequirements(SplitList(p.Get(requiredClaimsSetting)))
	get := func(name string) string { return p.Get(oauthPrefix + name) }
	span := func(name string, unit time.Duration) time.Duration {
		d, bad := p.span(name, unit)
		err = cmp.Or(err, bad)
		return d
	}

	o = oauth.Config{
		Issuer: get("expected.issuer"), Audiences: SplitList(get("expected.audience")),
		SubjectClaim: get("sub.claim.name"), ScopeClaim: get("scope.claim.name"),
		Type: p.Get(requiredTypeSetting), Required: required, Prefix: p.Get(principalPrefixSetting),
		SharesNames: strings.EqualFold(p.Get(sharedNamesSetting), "true"),
		Skew:        span(oauthPrefix+"clock.skew.seconds", time.Second),
		Refresh:     span(oauthPrefix+"jwks.endpoint.refresh.ms", time.Millisecond),
		Backoff:     span(oauthPrefix+"jwks.endpoint.retry.backoff.ms", time.Millisecond),
		BackoffMax:  span(oauthPrefix+"jwks.endpoint.retry.backoff.max.ms", time.Millisecond),
	}

	require := func(claim string, given bool) error {
		if given || strings.EqualFold(get("allow.unverified."+claim), "true") {
			return nil
		}
		return fmt.Errorf("OAUTHBEARER needs %[1]sexpected.%[2]s; to accept any %[2]s, set "+
			"%[1]sallow.unverified.%[2]s=true", oauthPrefix, claim)
	}
	return o, cmp.Or(err, require("issuer", o.Issuer != ""), require("audience", len(o.Audiences) > 0))
}
