package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sekali/internal/kafkaconf"
	"sekali/internal/units"
	"sekali/meta"
	"sekali/store"
)

// isDynamic reports whether a setting may get another value at run time.
func isDynamic(name string) bool {
	if s, ok := settingNamed(name); ok {
		return s.Dynamic || isTLSLocation(name)
	}
	if t, ok := topicDefault(name); ok {
		return t.Server == name
	}
	if kafka, ok := kafkaconf.Lookup(name); ok {
		return kafka.Update != kafkaconf.ReadOnly && !kafkaconf.Protects(name)
	}
	return kafkaconf.Former(name) && strings.HasPrefix(name, "log.message.")
}

// isTLSLocation reports whether a setting names the key store or the trust store of one listener.
func isTLSLocation(name string) bool {
	listener, base := kafkaconf.SplitListener(name)
	return listener != "" && (base == keyStoreSetting || base == trustStoreSetting)
}

const (
	keyStoreSetting   = "ssl.keystore.location"
	trustStoreSetting = "ssl.truststore.location"
)

// setAtRunTime applies one run-time change, made for all nodes or for this one. The error is a *SettingError, or wraps
// errReadOnly.
func (c *Config) setAtRunTime(name, value string, all bool) error {
	kafka, _ := kafkaconf.Lookup(name)
	listener, _ := kafkaconf.SplitListener(name)
	switch {
	case !IsSetting(name) && !store.IsServerSetting(name) && !kafkaconf.Known(name):
		return &SettingError{Name: name, Value: value, Reason: unknownSetting}
	case all && kafka.Update == kafkaconf.PerBroker:
		return fmt.Errorf("%w for all brokers: %s; name a broker", errReadOnly, name)
	case isTLSLocation(name) && !c.usesTLS(listener):
		return &SettingError{Name: name, Value: value, Reason: "no listener of that name, in lower case, uses TLS"}
	case isDynamic(name):
		return c.Set(name, value)
	case kafka.Update == kafkaconf.PerBroker && c.holds(name, value):
		return nil // tools write back what they have read
	}
	if t, ok := topicDefault(name); ok {
		return fmt.Errorf("%w: %s; change %s instead", errReadOnly, name, t.Server)
	}
	if kafkaconf.Protects(name) && !IsSetting(name) {
		return fmt.Errorf("%w: %s; this protection is not supported", errReadOnly, name)
	}
	return fmt.Errorf("%w: %s; change it in the configuration and restart", errReadOnly, name)
}

// usesTLS reports whether there is a listener with TLS whose name in lower case is the one given.
func (c *Config) usesTLS(listener string) bool {
	return slices.ContainsFunc(c.allListeners(), func(l Listener) bool {
		protocol, _ := c.Security.protocol(listenerName(l.Name))
		return strings.ToLower(listenerName(l.Name)) == listener && strings.HasSuffix(protocol, protocolTLS)
	})
}

// holds reports whether a setting has that value already.
func (c *Config) holds(name, value string) bool {
	if !IsSetting(name) {
		kafka, _ := kafkaconf.Lookup(name)
		return kafka.HasDefault && kafka.IsDefault(value)
	}
	if listener, base := kafkaconf.SplitListener(name); listener != "" {
		return c.Security.of(listener, base) == strings.TrimSpace(value)
	}
	return c.Get(name) == strings.TrimSpace(value)
}

// plainValues replaces values with units by Kafka's plain numbers, which are what is stored and reported.
func plainValues(changes map[string]string) {
	for name, value := range changes {
		changes[name] = units.Plain(name, value)
	}
}

// errLockout rejects what Kafka accepts, since a stored limit of 0 would keep out the client that could raise it again.
var errLockout = &SettingError{Name: "max.connections", Value: "0", Reason: "no client could connect to undo it"}

// resolve computes what holds with these changes; the error is a *SettingError, or wraps errReadOnly.
func (st *settings) resolve(cluster, node map[string]string) (*liveSettings, error) {
	live := &liveSettings{conf: st.static, cluster: cluster, node: node}
	for i, changes := range []map[string]string{cluster, node} {
		for _, name := range slices.Sorted(maps.Keys(changes)) {
			if err := live.conf.setAtRunTime(name, changes[name], i == 0); err != nil {
				return nil, err
			}
			if name == errLockout.Name && live.conf.ConnsMax == 0 {
				return nil, errLockout
			}
		}
	}
	return live, st.hosts.resolve(&live.conf)
}

// preload gives the store's configuration the stored changes that matter while logs are recovered: without them a
// restart would forget producers earlier than the operator has asked for. Bad values are left for attach to log.
func (st *settings) preload(ctx context.Context, m meta.MetadataStore, c *store.Config) error {
	state, _, err := m.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("broker: stored settings: %w", err)
	}
	_, stored, err := store.ReadCatalog(state)
	if err != nil {
		return fmt.Errorf("broker: stored settings: %w", err)
	}
	conf, resources := st.static, []string{""}
	if id, err := store.ReadIdentity(c.FS, c.Dir); err == nil {
		resources = append(resources, strconv.Itoa(int(id.NodeID)))
	}
	for _, resource := range resources {
		for _, name := range []string{"producer.id.expiration.ms", "num.recovery.threads.per.data.dir"} {
			if value, ok := stored[resource][name]; ok {
				_ = conf.Set(name, value)
			}
		}
	}
	c.ProducerExpire, c.RecoveryThreads = conf.Store.ProducerExpire, conf.Store.RecoveryThreads
	return nil
}

// tlsChanges reads the TLS files of the listeners for which conf names others than those in use, and returns a function
// that switches to them. The error is a *SettingError.
func (s *Server) tlsChanges(conf *Config) (func(), error) {
	next := map[*tlsSource]*tlsSource{}
	for i, l := range s.cfg.allListeners() {
		name, source := listenerName(l.Name), s.securities[i].tls
		if source == nil {
			continue
		}
		files, started := source.inUse().files, source.started.Swap(true)
		key, trust := conf.Security.of(name, keyStoreSetting), conf.Security.of(name, trustStoreSetting)
		setting, value := keyStoreSetting, key
		if key == files.keyStore {
			setting, value = trustStoreSetting, trust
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
		if err == nil && trust == "" && s.cfg.Security.of(name, trustStoreSetting) != "" {
			err = errors.New("client certificates could no longer be verified")
		}
		if err != nil {
			return nil, &SettingError{Name: listenerPrefix + strings.ToLower(name) + "." + setting, Value: value,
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
