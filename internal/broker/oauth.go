package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"iter"
	"slices"
	"time"

	"sekali/internal/broker/settings"
	"sekali/internal/metrics"
	"sekali/internal/oauth"
	"sekali/internal/tlsconf"
	"sekali/internal/vfs"
)

// tokenLogins is how a listener takes OAuth tokens. The zero value takes none.
type tokenLogins struct {
	verifier *oauth.Verifier
	listener string
	renew    time.Duration // how long a login holds at most; 0: as long as its token
}

// openTokenLogins does not wait for the provider. An error names the setting.
func openTokenLogins(c *Config, listener string, mechanisms []string) (tokenLogins, error) {
	if !slices.Contains(mechanisms, oauth.Mechanism) {
		return tokenLogins{}, nil
	}
	keys, err := oauth.ParseEndpoint(c.Security.OfOAuth(listener, settings.OAuthKeysSetting))
	if err != nil {
		return tokenLogins{}, fmt.Errorf("OAUTHBEARER needs %s: %w", settings.OAuthKeysSetting, err)
	}
	o, renew, err := c.Security.OAuth(listener)
	if err != nil {
		return tokenLogins{}, err
	}
	fs, trustStore := c.Store.FS, c.Security.OfOAuth(listener, settings.OAuthTrustSetting)
	if _, err := providerTLS(fs, trustStore); err != nil {
		return tokenLogins{}, err
	}
	o.Clock, o.Log = c.Clock, c.Log.With("listener", listener)
	o.Load = func(ctx context.Context) ([]byte, error) {
		if keys.File != "" {
			return readPEM(fs, keys.File)
		}
		secure, err := providerTLS(fs, trustStore) // read each time, so that the file can be replaced
		if err != nil {
			return nil, err
		}
		return oauth.Get(ctx, keys.URL.String(), secure)
	}
	if u := keys.URL; u != nil && u.Scheme == "http" && !isLoopback(u.Hostname()) {
		o.Log.Warn("OAuth keys are loaded without TLS: whoever can change them on the way can log in as anyone",
			"help", "use https in "+settings.OAuthKeysSetting)
	}
	return tokenLogins{verifier: oauth.NewVerifier(o), listener: listener, renew: renew}, nil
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
