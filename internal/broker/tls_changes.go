package broker

import (
	"errors"
	"strings"

	"sekali/internal/broker/settings"
)

// tlsChanges reads the TLS files of the listeners for which conf names others than those in use, and returns a function
// that switches to them. The error is a *SettingError.
func (s *Server) tlsChanges(conf *Config) (func(), error) {
	next := map[*tlsSource]*tlsSource{}
	for i, l := range s.cfg.AllListeners() {
		name, source := settings.ListenerName(l.Name), s.securities[i].tls
		if source == nil {
			continue
		}

		// The setting that an error names is the key store's, unless only the trust store has changed.
		files, started := source.inUse().files, source.started.Swap(true)
		key, trust := storesOf(conf, name)
		setting, value := settings.KeyStoreSetting, key
		if key == files.keyStore {
			setting, value = settings.TrustStoreSetting, trust
		}
		if key == files.keyStore && trust == files.trustStore {
			continue
		}

		files.keyStore, files.trustStore = key, trust
		fresh := &tlsSource{files: files, fs: source.fs, clk: source.clk, log: source.log}
		_, err := fresh.read()
		if err == nil && started {
			err = fresh.now.Load().check(source.clk.Wall(), source.inUse().now.Load())
		}
		if err == nil && trust == "" && s.cfg.Security.Of(name, settings.TrustStoreSetting) != "" {
			err = errors.New("client certificates could no longer be verified")
		}
		if err != nil {
			return nil, &settings.SettingError{Name: settings.ListenerPrefix + strings.ToLower(name) + "." + setting,
				Value:  value,
				Reason: strings.TrimPrefix(err.Error(), "broker: ")}
		}
		next[source] = fresh
	}

	return func() {
		for source, fresh := range next {
			source.replacement.Store(fresh)
			fresh.reportDates()
		}
	}, nil
}

// storesOf returns the paths of a listener's key store and trust store.
func storesOf(c *Config, listener string) (key, trust string) {
	key = c.Path(c.Security.Of(listener, settings.KeyStoreSetting))
	trust = c.Path(c.Security.Of(listener, settings.TrustStoreSetting))
	return key, trust
}

// inUse returns the source whose files new connections get: s itself, until a run-time change names other files.
func (s *tlsSource) inUse() *tlsSource {
	if r := s.replacement.Load(); r != nil {
		return r
	}
	return s
}
