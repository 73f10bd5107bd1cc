package settings

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/base/units"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// IsDynamic reports whether a setting may get another value at run time.
func IsDynamic(name string) bool {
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
	return listener != "" && (base == KeyStoreSetting || base == TrustStoreSetting)
}

// The TLS settings that a listener can change at run time.
const (
	KeyStoreSetting   = "ssl.keystore.location"
	TrustStoreSetting = "ssl.truststore.location"
)

// setAtRunTime applies one run-time change, made for all nodes or for this one. The error is a *SettingError, or wraps
// ErrReadOnly.
func (c *Config) setAtRunTime(name, value string, all bool) error {
	kafka, _ := kafkaconf.Lookup(name)
	listener, _ := kafkaconf.SplitListener(name)
	switch {
	case !IsSetting(name) && !store.IsServerSetting(name) && !kafkaconf.Known(name):
		return &SettingError{Name: name, Value: value, Reason: unknownSetting}
	case all && kafka.Update == kafkaconf.PerBroker:
		return fmt.Errorf("%w for all brokers: %s; name a broker", ErrReadOnly, name)
	case isTLSLocation(name) && !c.usesTLS(listener):
		return &SettingError{Name: name, Value: value, Reason: "no listener of that name, in lower case, uses TLS"}
	case IsDynamic(name):
		return c.Set(name, value)
	case kafka.Update == kafkaconf.PerBroker && c.holds(name, value):
		return nil // tools write back what they have read
	}

	if t, ok := topicDefault(name); ok {
		return fmt.Errorf("%w: %s; change %s instead%s", ErrReadOnly, name, t.Server, inMilliseconds(name, value))
	}
	if kafkaconf.Protects(name) && !IsSetting(name) {
		return fmt.Errorf("%w: %s; this protection is not supported", ErrReadOnly, name)
	}
	return fmt.Errorf("%w: %s; change it in the configuration and restart", ErrReadOnly, name)
}

// inMilliseconds converts the value of a setting in hours or minutes, for the advice to use its synonym. The same
// number there would delete nearly all records. It is empty for other settings.
func inMilliseconds(name, value string) string {
	unit := map[string]time.Duration{".hours": time.Hour, ".minutes": time.Minute}[path.Ext(name)]
	if unit == 0 {
		return ""
	}

	const hint = ", which counts milliseconds"
	count, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	if err != nil || count < 0 {
		return hint
	}
	return fmt.Sprintf("%s: give it %d", hint, count*unit.Milliseconds())
}

// usesTLS reports whether there is a listener with TLS whose name in lower case is the one given.
func (c *Config) usesTLS(listener string) bool {
	return slices.ContainsFunc(c.AllListeners(), func(l Listener) bool {
		protocol, _ := c.Security.Protocol(ListenerName(l.Name))
		return strings.ToLower(ListenerName(l.Name)) == listener && strings.HasSuffix(protocol, ProtocolTLS)
	})
}

// holds reports whether a setting has that value already.
func (c *Config) holds(name, value string) bool {
	if !IsSetting(name) {
		kafka, _ := kafkaconf.Lookup(name)
		return kafka.HasDefault && kafka.IsDefault(value)
	}
	if listener, base := kafkaconf.SplitListener(name); listener != "" {
		return c.Security.Of(listener, base) == strings.TrimSpace(value)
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

// resolve computes what holds with these changes; the error is a *SettingError, or wraps ErrReadOnly.
func (st *Live) resolve(cluster, node map[string]string) (*liveSettings, error) {
	live := &liveSettings{cluster: cluster, node: node}
	live.conf, live.held = st.under(st.policy.current())

	// The changes for all nodes come first, so that those for this node override them.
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

// Preload gives the store's configuration the recorded policy, and the stored changes that matter while logs are
// recovered: without them a restart would delete or forget earlier than the operator has asked for. Bad values are
// left for Attach to log.
func (st *Live) Preload(ctx context.Context, m meta.MetadataStore, c *store.Config) error {
	state, _, err := m.Snapshot(ctx)
	if err != nil {
		return fmt.Errorf("broker: stored settings: %w", err)
	}
	_, stored, err := store.ReadCatalog(state)
	if err != nil {
		return fmt.Errorf("broker: stored settings: %w", err)
	}

	// A single node has the id that its data directory records, or else the one that a new directory will get.
	node := st.static.NewNodeID()
	if id, err := store.ReadIdentity(c.FS, c.Dir); st.static.Cluster != nil {
		node = st.static.NodeID
	} else if err == nil {
		node = id.NodeID
	}
	st.loadPolicy(m, state, node, stored[NodeName(node)])

	start := &liveSettings{}
	start.conf, start.held = st.under(st.policy.current())
	conf := &start.conf
	for _, resource := range []string{"", NodeName(node)} {
		for _, name := range []string{"producer.id.expiration.ms", "num.recovery.threads.per.data.dir"} {
			if value, ok := stored[resource][name]; ok {
				_ = conf.Set(name, value)
			}
		}
	}

	c.ProducerExpire, c.RecoveryThreads = conf.Store.ProducerExpire, conf.Store.RecoveryThreads
	c.Topic, c.ProducersMax = start.topicDefaults(), conf.Store.ProducersMax
	return nil
}

// With returns the configuration of the start with one run-time change for this node. Nothing is stored or applied.
func (st *Live) With(name, value string) (*Config, error) {
	live, err := st.resolve(nil, map[string]string{name: value})
	if err != nil {
		return nil, err
	}
	return &live.conf, nil
}
