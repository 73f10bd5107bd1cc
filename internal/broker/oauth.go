package broker

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"sekali/internal/access/oauth"
	"sekali/internal/base/textfile"
	"sekali/internal/base/tlsconf"
	"sekali/internal/broker/settings"
	"sekali/internal/metrics"
	"sekali/internal/vfs"
)

// tokenLogins is how a listener takes OAuth tokens. The zero value takes none.
type tokenLogins struct {
	verifier *oauth.Verifier
	listener string
	renew    time.Duration // how long a login holds at most; 0: as long as its token
}

// openTokenLogins does not wait for the provider. An error names the setting.
func openTokenLogins(
	c *Config, listener string, mechanisms []string, hasPassword func(user string) bool,
) (tokenLogins, error) {
	if !slices.Contains(mechanisms, oauth.Mechanism) {
		return tokenLogins{}, nil
	}
	renew, err := c.Security.OAuthRenewal(listener)
	if err != nil {
		return tokenLogins{}, err
	}

	var all []oauth.Config
	for _, p := range c.Security.OAuthProviders(listener) {
		o, err := openProvider(c, listener, p)
		overlaps := func(other oauth.Config) bool { return other.Issuer == o.Issuer || other.Issuer == "" || o.Issuer == "" }
		if err == nil && slices.ContainsFunc(all, overlaps) {
			err = errors.New("each provider of a listener needs a sasl.oauthbearer.expected.issuer of its own")
		}
		if err != nil && p.Name != "" {
			err = fmt.Errorf("provider %s, which inherits no setting: %w", p.Name, err)
		}
		if err != nil {
			return tokenLogins{}, err
		}
		o.HasPassword = hasPassword
		all = append(all, o)
	}
	return tokenLogins{verifier: oauth.NewVerifier(all...), listener: listener, renew: renew}, nil
}

// openProvider checks the files that a provider's settings name. Each load reads them again, so they can be replaced.
func openProvider(c *Config, listener string, p settings.OAuthProvider) (o oauth.Config, _ error) {
	keys, err := oauth.ParseEndpoint(p.Get(settings.OAuthKeysSetting))
	if err != nil {
		return o, fmt.Errorf("OAUTHBEARER needs %s: %w", settings.OAuthKeysSetting, err)
	}
	if o, err = p.Config(); err != nil {
		return o, err
	}

	fs := c.Store.FS
	trustStore, tokenFile := c.Path(p.Get(settings.OAuthTrustSetting)), c.Path(p.Get(settings.OAuthTokenSetting))
	keys.File = c.Path(keys.File)
	readFiles := func() (string, *tls.Config, error) {
		bearer, bearerErr := providerBearer(fs, tokenFile)
		secure, err := providerTLS(fs, trustStore)
		return bearer, secure, cmp.Or(bearerErr, err)
	}
	if _, _, err := readFiles(); err != nil {
		return o, err
	}

	o.Clock, o.Log = c.Clock, c.Log.With("listener", listener)
	if p.Name != "" {
		o.Log = o.Log.With("provider", p.Name)
	}

	o.Load = func(ctx context.Context) ([]byte, error) {
		if keys.File != "" {
			b, err := readPEM(fs, keys.File)
			text := textfile.Decode(b)
			return []byte(text), cmp.Or(err, textfile.CheckLines(text))
		}
		bearer, secure, err := readFiles()
		if err != nil {
			return nil, err
		}
		return oauth.Get(ctx, keys.URL.String(), bearer, secure)
	}

	if u := keys.URL; u != nil && u.Scheme == "http" && !isLoopback(u.Hostname()) {
		if tokenFile != "" {
			return o, fmt.Errorf("%s needs https in %s", settings.OAuthTokenSetting, settings.OAuthKeysSetting)
		}
		o.Log.Warn("OAuth keys are loaded without TLS: whoever can change them on the way can log in as anyone",
			"help", "use https in "+settings.OAuthKeysSetting)
	}
	return o, nil
}

// providerBearer returns the token in a file, or "" without one.
func providerBearer(fs vfs.FS, file string) (string, error) {
	if file == "" {
		return "", nil
	}

	b, readErr := readPEM(fs, file)
	text := textfile.Decode(b)
	token, err := strings.TrimSpace(text), cmp.Or(readErr, textfile.CheckLines(text))
	if err == nil && (token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' })) {
		err = errors.New("the file must hold one token on one line, and nothing else")
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", settings.OAuthTokenSetting, err)
	}
	return token, nil
}

// providerTLS trusts the CAs of a file, or without one those of the system.
func providerTLS(fs vfs.FS, trustStore string) (*tls.Config, error) {
	if trustStore == "" {
		return &tls.Config{}, nil
	}

	roots := x509.NewCertPool()
	text, err := readPEM(fs, trustStore)
	if err == nil {
		err = tlsconf.Trust(roots, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", settings.OAuthTrustSetting, err)
	}
	return &tls.Config{RootCAs: roots}, nil
}

// lifetime is that of a login whose token has so much time left. It is never 0, which would mean for ever.
func (t tokenLogins) lifetime(left time.Duration) time.Duration {
	if t.renew > 0 {
		left = min(left, t.renew)
	}
	return max(left, time.Millisecond)
}

func (t tokenLogins) close() {
	if t.verifier != nil {
		t.verifier.Close()
	}
}

func (sec *listenerSecurity) takesTokens() bool { return sec.tokens.verifier != nil }

func (sec *listenerSecurity) takesPasswords() bool {
	return slices.ContainsFunc(sec.mechanisms, func(m string) bool { return m != oauth.Mechanism })
}

// tokenLoginsOf returns those of a listener that is already set up. A Kafka and an HTTP listener may have one name.
func tokenLoginsOf(all []listenerSecurity, listener string) (tokenLogins, bool) {
	for _, sec := range all {
		if sec.takesTokens() && sec.tokens.listener == listener {
			return sec.tokens, true
		}
	}
	return tokenLogins{}, false
}

// oauthKeys reports on each name of a listener that takes tokens.
func oauthKeys(all []listenerSecurity) iter.Seq[metrics.OAuthKeys] {
	return func(yield func(metrics.OAuthKeys) bool) {
		for i, sec := range all {
			if _, reported := tokenLoginsOf(all[:i], sec.tokens.listener); reported || !sec.takesTokens() {
				continue
			}
			n, failing := sec.tokens.verifier.Keys()
			if !yield(metrics.OAuthKeys{Listener: sec.tokens.listener, Keys: n, Failing: failing}) {
				return
			}
		}
	}
}
