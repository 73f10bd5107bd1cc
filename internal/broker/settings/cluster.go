package settings

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/cluster/replica"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// Kafka's settings that have an effect only on a cluster.
const (
	factorSetting = "default.replication.factor"
	lagSetting    = "replica.lag.time.max.ms"
	minISRSetting = "min.insync.replicas"

	rebalanceSetting         = "auto.leader.rebalance.enable"
	rebalanceIntervalSetting = "leader.imbalance.check.interval.seconds"
)

const (
	factorDefault  = 3
	silenceDefault = cluster.DefaultSilence
	stallDefault   = cluster.DefaultStall
	resumeDefault  = time.Minute
	lagDefault     = 10 * time.Second

	moveRateSetting = cluster.MoveRateSetting
	moveRateDefault = replica.MoveRate
	healSetting     = cluster.HealSetting

	// sharedPrefix is followed by a node id; the value has that node's shared settings and its cordon as JSON.
	sharedPrefix = cluster.SettingsPrefix
)

// memberSettings are the rows of serverSettings that only a cluster node uses.
func memberSettings() []Setting {
	return []Setting{
		shared(withDefault(millis("sekali.cluster.silence.ms",
			"On a cluster: a node that is silent for this long loses its leaderships.",
			func(c *Config) *time.Duration { return &c.silence }), silenceDefault)),
		withDefault(millis("sekali.replica.stall.ms",
			"On a cluster: a follower that takes longer than this to acknowledge records leaves the in-sync "+
				"replicas. A node whose disk stays this slow, and much slower than the others, is demoted.",
			func(c *Config) *time.Duration { return &c.stall }), stallDefault),
		integer("sekali.cluster.level.max",
			"On a cluster: the feature level does not rise above this, so that a downgrade stays possible. It is at "+
				"least 8, or 0 for no limit.",
			0, math.MaxInt32, func(c *Config) *int { return &c.levelMax }),
		{Name: "sekali.cluster.trust.flushes", Type: kmsg.ConfigTypeString,
			Doc: "On a cluster: whether two in-sync replicas that have crashed may continue at once without the " +
				"third. The values are always, until-reboot (not after a power cut) and never. With always, " +
				"acknowledged records are lost if two disks lose fsynced data.",
			get: func(c *Config) string { return cmp.Or(c.trustFlushes, "until-reboot") },
			set: func(c *Config, v string) error {
				err := allOf([]string{v}, []string{"always", "until-reboot", "never"})
				if err == nil {
					c.trustFlushes = v
				}
				return err
			}},
		shared(Setting{Name: cluster.ResumeSetting, Type: kmsg.ConfigTypeLong,
			Doc: "On a cluster: how long a majority waits for the other nodes after a power cut, before it " +
				"continues without them. With 0, it waits without a limit.",
			get: func(c *Config) string { return strconv.FormatInt(c.resumeAfter().Milliseconds(), 10) },
			set: func(c *Config, v string) error {
				ms, err := ParseBetween(v, 0, LongestMs)
				if err == nil {
					c.resumeAfterMs = &ms
				}
				return err
			}}),
		dynamic(shared(withDefault(integer(moveRateSetting,
			"On a cluster: how fast each node sends, and receives, partitions that move.",
			1, math.MaxInt64, func(c *Config) *int64 { return &c.moveRate }), moveRateDefault))),
		dynamic(shared(integer(healSetting,
			"On a cluster: the replicas of a node that is gone for this long are rebuilt on the others; 0: never.",
			0, math.MaxInt64, func(c *Config) *int64 { return &c.healAfterMs }))),
	}
}

// DefaultFactor is the replication factor of a cluster's topics that name none.
func (c *Config) DefaultFactor() int {
	if n, err := strconv.Atoi(c.idle[factorSetting]); err == nil {
		return n
	}
	return c.fittingFactor()
}

// fittingFactor is factorDefault, or less while the cluster has fewer nodes.
func (c *Config) fittingFactor() int { return min(factorDefault, len(c.Cluster.Members().Members)) }

func (c *Config) lag() time.Duration {
	if ms, err := strconv.ParseInt(c.idle[lagSetting], 10, 64); err == nil && ms > 0 {
		return time.Duration(min(ms, LongestMs)) * time.Millisecond
	}
	return lagDefault
}

func (c *Config) resumeAfter() time.Duration {
	if c.resumeAfterMs == nil {
		return resumeDefault
	}
	return time.Duration(*c.resumeAfterMs) * time.Millisecond
}

// rebalance is cluster.Timers.Rebalance as the settings give it.
func (c *Config) rebalance() time.Duration {
	if c.idle[rebalanceSetting] == "false" {
		return -1
	}
	seconds, _ := strconv.ParseInt(c.idle[rebalanceIntervalSetting], 10, 64) // 0 if it is not set
	return time.Duration(min(seconds, LongestMs/1000)) * time.Second
}

// clusterDoc returns the meaning of one of Kafka's settings that only a cluster uses, with Kafka's default.
func (c *Config) clusterDoc(name string) (doc string, ok bool) {
	switch name {
	case rebalanceSetting:
		doc = "Give partitions back to their preferred leaders."
	case rebalanceIntervalSetting:
		doc = "How often all partitions are given back to their preferred leaders."
	case selectorSetting:
		doc = "With " + rackSelector + ", consumers read from a replica in their rack."
	case cluster.CordonSetting:
		doc = "With any directory, or *, this node gets no new replicas."
	case cluster.LeaderRateSetting:
		doc = "Bytes a second sent for the replicas in leader.replication.throttled.replicas; set at run time only."
	case cluster.FollowerRateSetting:
		doc = "Bytes a second received for the replicas in follower.replication.throttled.replicas; set at run time only."
	}
	return doc, doc != "" && c.Cluster != nil
}

// joinCluster gives the configuration a copy of its Cluster, completed from the settings.
func (c *Config) joinCluster() {
	own := *c.Cluster
	own.Timers.Silence = cmp.Or(own.Timers.Silence, c.silence)
	own.Stall = cmp.Or(own.Stall, c.stall)
	own.Lag = cmp.Or(own.Lag, c.lag())
	own.Rack = c.rack
	own.Timers.Rebalance = cmp.Or(own.Timers.Rebalance, c.rebalance())
	own.LevelMax = cmp.Or(own.LevelMax, c.levelMax)
	own.RackReads = c.idle[selectorSetting] == rackSelector
	own.ResumeAfter = cmp.Or(own.ResumeAfter, c.resumeAfter())
	own.Trust = cmp.Or(corenode.TrustOf(c.trustFlushes), own.Trust)
	if own.Trust == corenode.TrustNever {
		own.ResumeAfter = 0
	}

	c.Cluster, c.NodeID = &own, own.NodeID
}

// clusterValue returns the value and the meaning of one of Kafka's settings that differ on a cluster.
func (c *Config) clusterValue(name string) (value, doc string, ok bool) {
	if c.Cluster == nil {
		return "", "", false
	}
	switch name {
	case factorSetting:
		return strconv.Itoa(c.DefaultFactor()), "Replicas of a topic whose creator does not say how many.", true
	case lagSetting:
		return strconv.FormatInt(c.lag().Milliseconds(), 10),
			"A follower that has not caught up for this long leaves the in-sync replicas.", true
	}
	return "", "", false
}

// sharedWithoutRow are Kafka's settings that only a cluster reads, and that must be equal on all its nodes.
var sharedWithoutRow = []string{rebalanceSetting, rebalanceIntervalSetting, selectorSetting}

// isShared reports whether a setting must be equal on all nodes.
func isShared(name string) bool {
	s, _ := settingNamed(name)
	return s.Shared || slices.Contains(sharedWithoutRow, name) || store.IsServerSetting(name)
}

// shared returns the values, as configured at start, of the settings that must be equal on all nodes.
func (c *Config) shared() map[string]string {
	values := map[string]string{factorSetting: cmp.Or(c.idle[factorSetting], strconv.Itoa(factorDefault))}
	for _, s := range serverSettings {
		if s.Shared {
			values[s.Name] = c.Get(s.Name)
		}
	}
	for _, name := range sharedWithoutRow {
		values[name] = c.Get(name)
	}

	for _, t := range store.Settings() {
		if t.Server != "" {
			values[t.Server] = c.Store.Topic.Value(t.Name)
		}
	}
	values[minISRSetting] = strconv.Itoa(int(c.Store.Topic.StatedMinISR()))
	return values
}

// Drift finds shared settings that differ between nodes. That is logged and does not stop a node, since a setting
// is changed by restarting one node after the other.
type Drift struct {
	mu     sync.Mutex
	own    map[string]string
	seen   map[int32]meta.Rev
	stored bool // Publish has succeeded
}

// Publish stores this node's values for the others, unless an earlier call has. Calls do not overlap.
func (a *Drift) Publish(ctx context.Context, m meta.MetadataStore, st *Live) error {
	if a.stored {
		return nil
	}

	c := &st.static
	if a.own == nil {
		a.own, a.seen = c.shared(), map[int32]meta.Rev{}
	}
	published := maps.Clone(a.own)
	maps.Copy(published, st.policy.own.Values)
	if !slices.Contains(st.policy.own.Named, retentionSetting) {
		delete(published, retentionSetting) // see withBuiltinRetention
		delete(a.own, retentionSetting)
	}
	if dirs := c.idle[cluster.CordonSetting]; dirs != "" {
		published[cluster.CordonSetting] = dirs
	}

	value, err := json.Marshal(published)
	if err == nil {
		_, err = m.Txn(ctx, nil, []meta.Op{{Key: sharedPrefix + NodeName(c.NodeID), Value: value}})
	}
	if err != nil {
		return fmt.Errorf("broker: store this node's settings: %w", err)
	}
	a.stored = true
	return nil
}

// Compare logs the shared settings in which another node differs from this one, once for each start of that node.
func (a *Drift) Compare(log *slog.Logger, v *cluster.View, self int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range v.Nodes() {
		it, ok := v.State().Get(sharedPrefix + NodeName(n.ID))
		if !ok || !n.Live || n.ID == self || a.seen[n.ID] >= it.Rev {
			continue
		}
		a.seen[n.ID] = it.Rev

		var theirs map[string]string
		if json.Unmarshal(it.Value, &theirs) != nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(a.own)) {
			if value, ok := theirs[name]; ok && value != a.own[name] {
				log.Warn("a setting differs between nodes", "setting", name, "here", a.own[name], "node", n.ID,
					"there", value, "help", "give it the same value on every node")
			}
		}
	}
}

// Follow applies run-time changes that were stored through any node, and the policy that follows from the state. If
// that fails, the earlier settings stay in force and the next call tries again.
func (st *Live) Follow(state *meta.State, rev meta.Rev) {
	st.FollowGroups()

	st.followMu.Lock()
	defer st.followMu.Unlock()
	if rev < st.followedRev { // its caller was overtaken, and its policy may have been taken back
		return
	}
	st.followedRev = rev

	// Reload if the policy or the stored changes differ from those seen last, or if the last reload has failed.
	changed := st.readPolicy(state)
	stored := [2]map[string]string{st.store.BrokerConfig(""), st.store.BrokerConfig(st.NodeName())}
	was := st.followed.Load()
	changed = changed || was == nil || !maps.Equal(was[0], stored[0]) || !maps.Equal(was[1], stored[1])
	if !changed && st.Applied() {
		return
	}

	st.mu.Lock()
	defer st.mu.Unlock()
	if err := st.reload(); err != nil && changed {
		st.log.Error("changed settings were not applied", "err", err)
	}
}

// Applied reports whether the stored changes that were read last are in force.
func (st *Live) Applied() bool { return !st.unapplied.Load() }

// changeOnCluster edits the stored settings, which another node may change at the same time; under mu.
func (st *Live) changeOnCluster(all, validateOnly bool, fn func(map[string]string) error) error {
	resource := choice(all, "", st.NodeName())
	edit := func(old map[string]string) (map[string]string, error) {
		set := map[string]string{}
		maps.Copy(set, old)
		if err := fn(set); err != nil {
			return nil, err
		}
		plainValues(set)
		return set, st.check(all, set)
	}

	if validateOnly {
		_, err := edit(st.store.BrokerConfig(resource))
		return err
	}

	// The floors cover the defaults that recordFloors has applied. If another node has changed those since, they may be
	// higher, and the floors must be recorded again.
	errOvertaken := errors.New("another node has changed the defaults")
	editIfCovered := func(old map[string]string) (map[string]string, error) {
		if all && !maps.Equal(old, st.followed.Load()[0]) {
			return nil, errOvertaken
		}
		return edit(old)
	}

	err := errOvertaken
	for errors.Is(err, errOvertaken) {
		if err = st.recordFloors(context.Background()); err == nil {
			err = st.store.UpdateBroker(resource, editIfCovered)
		}
	}
	if err != nil {
		return err
	}
	return st.reload()
}

// check tests new run-time changes together with the others in force. set replaces those for all nodes if all is true,
// and else those for this node.
func (st *Live) check(all bool, set map[string]string) error {
	was := st.now.Load()
	forAll, forNode := set, was.node
	if !all {
		forAll, forNode = was.cluster, set
		for _, name := range slices.Sorted(maps.Keys(set)) {
			if isShared(name) && IsDynamic(name) {
				return fmt.Errorf("%w for one node: %s; change the default for all brokers", ErrReadOnly, name)
			}
		}
	}

	live, err := st.resolve(forAll, forNode)
	if err == nil {
		err = live.conf.validate()
	}
	if err == nil {
		_, err = st.tls(&live.conf)
	}
	return err
}

// MoveRate is how many bytes a second the node sends, and receives, of partitions that move.
func (c *Config) MoveRate() int64 { return c.moveRate }

// HealAfter is how long a node is gone before its replicas are rebuilt on the others; 0: never.
func (c *Config) HealAfter() time.Duration {
	return time.Duration(min(c.healAfterMs, LongestMs)) * time.Millisecond
}

// validateCluster rejects what a cluster node cannot do.
func (c *Config) validateCluster() error {
	bad := func(name, reason string) error { return &SettingError{Name: name, Value: c.Get(name), Reason: reason} }
	roster := c.Cluster.Members()
	most := len(roster.Members)
	if c.Get("sekali.cluster.peer") != "" || len(roster.Removed) > 0 { // the cluster may be growing towards that number
		most = cluster.MembersMax
	}

	switch id := c.Cluster.NodeID; {
	case c.Store.Written:
		return bad("sekali.durability", "a cluster acknowledges only what is flushed; use fsync")
	case c.NewNodeID() != id && (c.NodeID != 0 || c.IsGiven("node.id") || c.brokerID != nil):
		return bad(choice(c.NodeID != 0 || c.brokerID == nil, "node.id", "broker.id"),
			fmt.Sprintf("this is node %d of its cluster; leave the setting out", id))
	case c.DefaultFactor() < 1 || c.DefaultFactor() > most:
		return bad(factorSetting, fmt.Sprintf("not between 1 and the number of nodes, at most %d", most))
	}
	return nil
}

// NodeName is the name of a node as a resource that has settings.
func NodeName(id int32) string { return strconv.Itoa(int(id)) }
