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

		old, started := source.inUse().files, source.started.Swap(true)
		files := old
		err := files.chooseStores(conf, name)
		if err == nil && files.keyStore == old.keyStore && files.trustStore == old.trustStore {
			continue
		}

		// The setting that an error names is the key store's, unless only the trust store has changed.
		setting, value := settings.KeyStoreSetting, files.keyStore
		if files.keyStore == old.keyStore && files.inlineKey == old.inlineKey {
			setting, value = settings.TrustStoreSetting, files.trustStore
		}

		fresh := &tlsSource{files: files, fs: source.fs, clk: source.clk, log: source.log}
		if err == nil {
			_, err = fresh.read()
		}
		if err == nil && started {
			err = fresh.now.Load().check(source.clk.Wall(), source.inUse().now.Load())
		}
		if err == nil && !files.hasTrust() && s.cfg.Security.Of(name, settings.TrustStoreSetting) != "" {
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

// inUse returns the source whose files new connections get: s itself, until a run-time change names other files.
func (s *tlsSource) inUse() *tlsSource {
	if r := s.replacement.Load(); r != nil {
		return r
	}
	return s
}
