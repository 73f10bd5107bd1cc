package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/access/oauth"
	"sekali/internal/access/oauth/oauthclient"
	"sekali/internal/base/textfile"
	"sekali/internal/clock"
)

const (
	oauthPrefix = "sasl.oauthbearer."
	tokenURL    = oauthPrefix + "token.endpoint.url"
	audience    = "sekali.oauthbearer.audience"
	providerCA  = "https.ca." // before location or pem
)

func oauthClass(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`^org\.apache\.kafka\.common\.security\.oauthbearer\.` + pattern + `$`)
}

// oauthChoices are the settings that choose how a client gets its tokens, with the values that are supported.
var oauthChoices = map[string]*regexp.Regexp{
	"sasl.login.callback.handler.class": oauthClass(`(secured\.)?OAuthBearerLoginCallbackHandler`),
	oauthPrefix + "jwt.retriever.class": oauthClass(`(Default|ClientCredentials|File)JwtRetriever`),
	oauthPrefix + "method":              regexp.MustCompile(`(?i)^oidc$`),
	oauthPrefix + "grant.type":          regexp.MustCompile(`^client_credentials$`),
}

// oauthValues are the other names that follow oauthPrefix. The names of claims matter only to a client that reads its
// token.
var oauthValues = []string{"token.endpoint.url", "client.id", "client.secret", "client.credentials.client.id",
	"client.credentials.client.secret", "scope", "extensions", "header.urlencode", "sub.claim.name", "scope.claim.name"}

func withOAuth(settings map[string]bool) map[string]bool {
	for name := range oauthChoices {
		settings[name] = true
	}
	for _, name := range oauthValues {
		settings[oauthPrefix+name] = true
	}
	settings[audience] = true
	return settings
}

// checkNoOAuth rejects the settings of OAuth in a file with another mechanism.
func checkNoOAuth(set map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(withOAuth(map[string]bool{}))) {
		if set[name] != "" {
			return fmt.Errorf("%s is understood only with sasl.mechanism=OAUTHBEARER", name)
		}
	}
	return nil
}

// readOAuth sets Tokens and Extensions. As in Java, a setting wins over the option of sasl.jaas.config.
func (c *Client) readOAuth(l *Layer) error {
	set, options := l.Values, jaasOptions(l.Values["sasl.jaas.config"])
	for _, name := range slices.Sorted(maps.Keys(oauthChoices)) {
		if v := set[name]; v != "" && !oauthChoices[name].MatchString(v) {
			return fmt.Errorf("%s=%.120q is not supported; use client credentials, or have another program keep a token "+
				"in a file and set %s=file:///PATH", name, v, tokenURL)
		}
	}

	endpoint, err := oauth.ParseEndpoint(set[tokenURL])
	if err != nil {
		return fmt.Errorf("OAUTHBEARER needs %s: %w", tokenURL, err)
	}
	c.Extensions, err = saslExtensions(set[oauthPrefix+"extensions"], options)
	if err != nil {
		return err
	}
	if endpoint.File != "" {
		c.Tokens = func(context.Context) (string, error) { return readToken(endpoint.File) }
		return nil
	}

	id, idErr := oneOf(set, oauthPrefix+"client.credentials.client.id", oauthPrefix+"client.id")
	secret, secretErr := oneOf(set, oauthPrefix+"client.credentials.client.secret", oauthPrefix+"client.secret")
	secure, tlsErr := providerTLS(l, options, c.warnLater)
	if err := cmp.Or(idErr, secretErr, tlsErr); err != nil {
		return err
	}

	from := oauthclient.Credentials{
		URL: set[tokenURL], ID: cmp.Or(set[id], options["clientId"]), Secret: cmp.Or(set[secret], options["clientSecret"]),
		Scope: cmp.Or(set[oauthPrefix+"scope"], options["scope"]), Audience: set[audience], Renewed: secure,
		Verbatim: !strings.EqualFold(set[oauthPrefix+"header.urlencode"], "true"),
	}
	if from.ID == "" || from.Secret == "" {
		return errors.New("OAUTHBEARER needs " + oauthPrefix + "client.credentials.client.id and .client.secret")
	}
	c.Tokens = from.Source(clock.Real())
	return nil
}

func readToken(path string) (string, error) {
	b, err := readFile(path)
	if err != nil {
		return "", err
	}
	text := textfile.Decode(b)
	return strings.TrimSpace(text), textfile.CheckLines(text)
}

// saslExtensions joins librdkafka's list of NAME=VALUE and Java's options extension_NAME.
func saslExtensions(list string, options map[string]string) (map[string]string, error) {
	all := map[string]string{}
	for option, value := range options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			all[name] = value
		}
	}
	for _, pair := range splitList(list) {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, errors.New(oauthPrefix + "extensions is not a list of NAME=VALUE")
		}
		all[name] = value
	}
	return all, nil
}

// providerTLS secures the connection to the provider, by Java's ssl.* options or librdkafka's https.ca.location.
func providerTLS(l *Layer, options map[string]string, later func(string)) (*ClientTLS, error) {
	own := Layer{Source: l.Source, Values: map[string]string{securityProtocol: "SSL"}}
	own.Values["ssl.ca.location"], own.Values["ssl.ca.pem"] = l.Values[providerCA+"location"], l.Values[providerCA+"pem"]
	for name, value := range options {
		if strings.HasPrefix(name, "ssl.") {
			own.Values[name] = value
		}
	}

	secure, err := clientTLS(&own, later)
	if err = cmp.Or(checkClientNames(&own), err); err != nil {
		return nil, fmt.Errorf("TLS to the OAuth provider: %w", err)
	}
	l.Warnings = append(l.Warnings, own.Warnings...)
	return secure, nil
}
