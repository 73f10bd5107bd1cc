package metrics

import "iter"

// AuthBearer is the mechanism of a login by a token over HTTP.
const AuthBearer = "Bearer"

// OAuthKeys is the state of the provider's keys on one listener.
type OAuthKeys struct {
	Listener string
	Keys     int
	Failing  bool
}

// WatchOAuth exports the state of the listeners that take tokens by a SASL mechanism.
func (m *Metrics) WatchOAuth(mechanism string, all iter.Seq[OAuthKeys]) {
	// The failure counters are created at zero, but only if some listener takes tokens.
	for range all {
		m.authFailures.WithLabelValues(mechanism)
		m.authFailures.WithLabelValues(AuthBearer)
	}

	m.reg.Watch(sampler(func(s samples) {
		for k := range all {
			var failing int64
			if k.Failing {
				failing = 1
			}
			s.gauge("sekali_oauth_keys",
				"Signing keys of the OAuth provider that are in use. With 0 keys, the listener accepts no token.",
				int64(k.Keys),
				"listener", k.Listener)
			s.gauge("sekali_oauth_keys_failing", "1 if the last attempt to load the OAuth provider's keys failed.", failing,
				"listener", k.Listener)
		}
	}))
}
