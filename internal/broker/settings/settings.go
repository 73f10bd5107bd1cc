package settings

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"sekali/internal/base/retention"
	"sekali/internal/cluster/status"
	"sekali/internal/engine"
	"sekali/internal/group"
	"sekali/internal/share/spare"
	"sekali/internal/storage/store"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Live holds the server-wide settings of a running node: what it was started with, and the changes made at run
// time, which are stored in the metadata and win (KIP-226). Changes for this node win over those for all nodes.
// Owner: the Server; any goroutine may read, changes are made one at a time.
type Live struct {
	static   Config // as Open completed it
	defaults Config // without any setting made
	level    *slog.LevelVar
	log      *slog.Logger
	store    *store.Store
	engine   *engine.Engine                // nil until AttachEngine
	tls      func(*Config) (func(), error) // reads the TLS files that a change names; the result switches to them

	mu    sync.Mutex // held while a change is stored and applied
	hosts hosts
	now   atomic.Pointer[liveSettings]

	followed  atomic.Pointer[[2]map[string]string] // the stored changes for all nodes and this one, as last read
	unapplied atomic.Bool                          // the last reload has failed

	// followMu is held by Follow, so that no call returns while another still applies a change. It comes before mu.
	followMu    sync.Mutex
	followedRev meta.Rev

	groupsMu      sync.Mutex                                // held while the next two change
	groups        atomic.Pointer[map[string]group.Settings] // in force, by group id
	groupsVersion uint64                                    // of the stored settings that they were made from

	policy policy
	logged []status.Finding // under mu

	queues  queueCache
	holders holderCache
	spares  spare.Records
}

// liveSettings is one immutable state of the settings.
type liveSettings struct {
	conf          Config
	cluster, node map[string]string // changes made at run time, for all nodes and for this one
	held          retention.Policy  // what the policy in force has in place of the settings of the start
}

// NewLive returns settings without run-time changes. c has its defaults filled in, and defaults is what it would be
// had nothing been set. tls reads the TLS files that a change names, and returns a function that switches to them.
func NewLive(c, defaults Config, tls func(*Config) (func(), error)) *Live {
	st := &Live{static: c, defaults: defaults, level: c.LogLevel, log: c.Log, tls: tls}
	// The level a change falls back to is kept apart from the one that moves.
	st.static.LogLevel = new(slog.LevelVar)
	if c.LogLevel != nil {
		st.static.LogLevel.Set(c.LogLevel.Level())
	}
	st.now.Store(&liveSettings{conf: st.static})
	return st
}

// Current returns the settings that hold now. They are not to be changed.
func (st *Live) Current() *Config { return &st.now.Load().conf }

// Attach loads the changes made at earlier run times from the opened store and applies them; later ones need it. A
// stored change that this version cannot take is left out and said in the log: it must not keep the node from starting.
func (st *Live) Attach(s *store.Store) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.store = s
	id := strconv.Itoa(int(s.NodeID()))
	if err := errors.Join(st.static.Set("node.id", id), st.static.Set("broker.id", id)); err != nil {
		return err
	}
	if _, err := st.resolve(nil, nil); err != nil {
		return err
	}
	return st.reload()
}

// reload applies the stored changes; under mu.
func (st *Live) reload() (err error) {
	stored := [2]map[string]string{st.store.BrokerConfig(""), st.store.BrokerConfig(st.NodeName())}
	defer func() {
		st.unapplied.Store(err != nil)
		st.followed.Store(&stored)
	}()
	usable := func(resource string, changes map[string]string) map[string]string {
		kept := map[string]string{}
		for name, value := range changes {
			cluster, node := map[string]string{name: value}, map[string]string(nil)
			if resource != "" {
				cluster, node = node, cluster
			}
			if _, err := st.resolve(cluster, node); err != nil {
				st.log.Error("stored setting ignored", "setting", ShownName(name), "err", err)
				continue
			}
			kept[name] = value
		}
		return kept
	}
	live, err := st.resolve(usable("", stored[0]), usable(st.NodeName(), stored[1]))
	if err != nil {
		return fmt.Errorf("broker: stored settings: %w", err)
	}
	// The files of the configuration may trust more clients than the stored ones, so there is no falling back to them.
	switchTLS, err := st.tls(&live.conf)
	if err != nil {
		return fmt.Errorf("%w (set at run time; restore the file, start, then change or delete the setting)", err)
	}
	switchTLS()
	st.apply(live)
	return nil
}

// AttachEngine applies the settings in force to the coordinators, and later changes too.
func (st *Live) AttachEngine(e *engine.Engine) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.engine = e
	tuneEngine(e, st.Current())
}

func tuneEngine(e *engine.Engine, c *Config) {
	e.SetVerifyOff(c.VerifyOff)
	e.Groups().SetAssignInterval(c.Groups.AssignIntervalMs)
}

// NodeName is the resource name of this node.
func (st *Live) NodeName() string { return strconv.Itoa(int(st.static.NodeID)) }

// ErrReadOnly is wrapped by the *SettingError of a setting that cannot change while the server runs.
var ErrReadOnly = errors.New("broker: setting cannot change at run time")

// apply makes a state hold: topic defaults reach the running logs, the log level changes, and readers of conf see it.
func (st *Live) apply(live *liveSettings) {
	st.store.SetDefaults(live.topicDefaults())
	st.store.Tune(live.conf.Store.Clean, live.conf.Store.ProducerExpire)
	if st.engine != nil {
		tuneEngine(st.engine, &live.conf)
	}
	old := st.now.Swap(live)
	st.queues.forget()
	st.warnOfChanges(old, live)
	st.logShortened(old, live)
	st.logFindings()
	if st.level != nil && getLevel(&old.conf) != getLevel(&live.conf) {
		st.level.Set(live.conf.LogLevel.Level())
	}
}

// Change replaces the run-time changes for this node, or with all those for all nodes, by what fn makes of them. They
// are durable and hold when it returns; with validateOnly every check is made and nothing else. fn gets a map of its
// own.
func (st *Live) Change(all, validateOnly bool, fn func(map[string]string) error) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.static.Cluster != nil {
		return st.changeOnCluster(all, validateOnly, fn)
	}
	was := st.now.Load()
	cluster, node, resource := maps.Clone(was.cluster), maps.Clone(was.node), st.NodeName()
	set := &node
	if all {
		set, resource = &cluster, ""
	}
	if *set == nil {
		*set = map[string]string{}
	}
	if err := fn(*set); err != nil {
		return err
	}
	plainValues(*set)
	live, err := st.resolve(cluster, node)
	if err == nil {
		err = live.conf.validate()
	}
	if err != nil {
		return err
	}
	switchTLS, err := st.tls(&live.conf)
	if err != nil || validateOnly {
		return err
	}
	if err := st.recordFloors(context.Background()); err != nil {
		return err
	}
	put := func(map[string]string) (map[string]string, error) { return maps.Clone(*set), nil }
	if err := st.store.UpdateBroker(resource, put); err != nil {
		return fmt.Errorf("broker: store settings: %w", err)
	}
	switchTLS()
	st.apply(live)
	return nil
}

// sourced is a value with the place it comes from.
type sourced struct {
	name, value string
	source      kmsg.ConfigSource
}

// changed lists the run-time changes of a setting: that for this node, then that for all.
func (st *Live) changed(name string) []sourced {
	live := st.now.Load()
	var all []sourced
	if v, ok := live.node[name]; ok {
		all = append(all, sourced{name, v, kmsg.ConfigSourceDynamicBrokerConfig})
	}
	if v, ok := live.cluster[name]; ok {
		all = append(all, sourced{name, v, kmsg.ConfigSourceDynamicDefaultBrokerConfig})
	}
	return all
}

// chain lists where the value of a server-wide setting comes from, the one that holds first: changed for this node,
// changed for all, recorded, set at start, built in. text is the built-in default of a topic setting.
func (st *Live) chain(name string, synonyms []string, text string) []sourced {
	all := st.changed(name)
	if v, ok := st.now.Load().held[name]; ok {
		all = append(all, sourced{name, v, kmsg.ConfigSourceStaticBrokerConfig})
	}
	if s, ok := settingNamed(name); ok {
		at, given := s.value(&st.static)
		def := s.get(&st.defaults)
		if given || at != def {
			all = append(all, sourced{name, at, kmsg.ConfigSourceStaticBrokerConfig})
		}
		return append(all, sourced{name, def, kmsg.ConfigSourceDefaultConfig})
	}
	for _, n := range synonyms {
		if v, ok := st.static.Store.Topic.Set[n]; ok {
			all = append(all, sourced{n, v, kmsg.ConfigSourceStaticBrokerConfig})
		}
	}
	return append(all, sourced{name, text, kmsg.ConfigSourceDefaultConfig})
}
