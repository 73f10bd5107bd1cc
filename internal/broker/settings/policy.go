package settings

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"sekali/internal/base/retention"
	"sekali/internal/cluster/status"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const (
	// AcceptPrefix, before the name of a setting in a request for all brokers, makes the value that the nodes have the
	// recorded one. Nothing is stored under that name, so a later settings file still counts.
	AcceptPrefix = "sekali.accept."

	// namedKey lists, among the settings that a node shows the others, those of its wish that are not mere defaults.
	namedKey = "sekali.named"

	retentionSetting = "log.retention.ms"
	cleanerSetting   = "log.cleaner.enable"
	lagMinSetting    = "log.cleaner.min.compaction.lag.ms"
	lagMaxSetting    = "log.cleaner.max.compaction.lag.ms"
)

// policy keeps the retention.Policy in force, and its record in the metadata. It is locked after Live.mu.
type policy struct {
	mu       sync.Mutex
	meta     meta.MetadataStore
	own      retention.Wish
	wishes   []retention.Wish // of all nodes
	recorded retention.Policy
	rev      meta.Rev // of the record; 0: there is none
	inForce  retention.Policy

	// published has what the nodes have shown, by its text. Every view needs it, and few views change it.
	published map[string]retention.Policy
}

// policyValue returns what a configuration has for a setting, and whether that is more than its default.
func (c *Config) policyValue(s retention.Setting, defaults *Config) (value string, named bool) {
	if t, ok := topicDefault(s.Name); ok {
		return c.Store.Topic.Value(t.Name), slices.ContainsFunc(t.Synonyms, func(name string) bool {
			_, set := c.Store.Topic.Set[name]
			return set
		})
	}
	value = c.Get(s.Name)
	return value, c.IsGiven(s.Name) || value != defaults.Get(s.Name)
}

// wishOf returns the policy that this node's settings ask for. stored are the run-time changes for it alone. A cluster
// has such changes of retention only from the single node that it grew from, and the other nodes must keep as much.
func (st *Live) wishOf(node int32, stored map[string]string) retention.Wish {
	conf, w := st.static, retention.Wish{Node: node, Values: retention.Policy{}}
	for _, s := range retention.Settings {
		if value, ok := stored[s.Name]; ok && conf.Cluster != nil {
			_ = conf.Set(s.Name, value) // reload logs a bad value
		}
		value, named := conf.policyValue(s, &st.defaults)
		w.Values[s.Name] = value
		if named {
			w.Named = append(w.Named, s.Name)
		}
	}
	w.Values[namedKey] = strings.Join(w.Named, ",")
	return w
}

// wishesIn returns the wishes of all nodes, by id.
func (st *Live) wishesIn(state *meta.State) []retention.Wish {
	own := st.policy.own
	if st.static.Cluster == nil {
		return []retention.Wish{own}
	}

	// A member that has published nothing yet has an empty wish. This node's own may be newer than the stored one.
	byNode := map[int32]retention.Wish{}
	for _, id := range st.static.Cluster.Members().IDs() {
		byNode[id] = retention.Wish{Node: id}
	}

	published := map[string]retention.Policy{}
	state.Range(sharedPrefix, func(it meta.Item) bool {
		id, err := strconv.ParseInt(strings.TrimPrefix(it.Key, sharedPrefix), 10, 32)
		values, parsed := st.policy.published[string(it.Value)]
		if err == nil && (parsed || json.Unmarshal(it.Value, &values) == nil) {
			published[string(it.Value)] = values
			byNode[int32(id)] = retention.Wish{Node: int32(id), Values: values, Named: SplitList(values[namedKey])}
		}
		return true
	})
	st.policy.published = published
	byNode[own.Node] = own

	wishes := slices.SortedFunc(maps.Values(byNode), func(a, b retention.Wish) int { return cmp.Compare(a.Node, b.Node) })
	return withBuiltinRetention(wishes, st.defaults.Store.Topic.Value("retention.ms"))
}

// withBuiltinRetention gives the same log.retention.ms to all nodes whose settings name none.
//
// A node of 0.8.0 or earlier publishes its built-in seven days, and reports the cluster as degraded while another value
// is recorded. So later nodes publish no built-in value, and leave the seven days on record until the last such node is
// upgraded. They do not delete by them: see Live.under.
func withBuiltinRetention(wishes []retention.Wish, builtin string) []retention.Wish {
	namesNone := func(w retention.Wish) bool {
		return w.Values != nil && !isOfOlderRelease(w) && !slices.Contains(w.Named, retentionSetting)
	}
	if slices.ContainsFunc(wishes, func(w retention.Wish) bool {
		return namesNone(w) && w.Values[retentionSetting] == retention.KafkaDefaultMs
	}) {
		builtin = retention.KafkaDefaultMs
	}

	for i, w := range wishes {
		if namesNone(w) {
			wishes[i].Values = maps.Clone(w.Values)
			wishes[i].Values[retentionSetting] = builtin
		}
	}
	return wishes
}

// readPolicy decides on the policy by a state of the metadata, and reports whether the one in force has changed.
func (st *Live) readPolicy(state *meta.State) (changed bool) {
	p := &st.policy
	p.mu.Lock()
	defer p.mu.Unlock()
	if it, ok := state.Get(retention.PolicyKey); ok && it.Rev > p.rev { // a view may be behind this node's own write
		p.recorded, p.rev = retention.Decode(it.Value), it.Rev
	}

	was := p.inForce
	p.wishes = st.wishesIn(state)
	p.inForce = retention.Decide(p.recorded, p.wishes)
	return !maps.Equal(was, p.inForce)
}

// loadPolicy is the first readPolicy. stored are the run-time changes for this node.
func (st *Live) loadPolicy(m meta.MetadataStore, state *meta.State, node int32, stored map[string]string) {
	p := &st.policy
	p.mu.Lock()
	p.meta, p.own = m, st.wishOf(node, stored)

	// Data without a record was written by 0.3.0 or earlier. At an upgrade the settings are taken to be those that it ran
	// with; after a restore they were probably lost with the disks.
	_, restored := state.Get(retention.RestoredKey)
	_, renewed := state.Get("renewed")
	restoredWithoutSettings := restored || (renewed && st.static.Cluster == nil)
	if _, has := state.Get(retention.PolicyKey); !has && restoredWithoutSettings {
		p.recorded = retention.Unknown()
	}
	p.mu.Unlock()

	st.readPolicy(state)
	// The start counts as a change from the recorded policy, so that the log names what its settings shorten.
	conf, held := st.under(p.recorded)
	st.now.Store(&liveSettings{conf: conf, held: held})
}

func (p *policy) current() retention.Policy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inForce
}

// under returns the configuration of the start with a policy applied, and the values that the policy overrides in it.
// A policy never makes a node keep less than its own settings do.
func (st *Live) under(inForce retention.Policy) (conf Config, held retention.Policy) {
	conf, held = st.static, retention.Policy{}
	for _, s := range retention.Settings {
		value, ok := inForce[s.Name]
		if own, _ := conf.policyValue(s, &st.defaults); !ok || !s.KeepsLess(own, value) {
			continue
		}
		if s.Name == lagMinSetting && s.KeepsLess(conf.Store.Topic.Value("max.compaction.lag.ms"), value) {
			_ = conf.Set(lagMaxSetting, value) // the two may not contradict each other
		}
		if err := conf.Set(s.Name, value); err != nil {
			st.log.Error("a recorded setting cannot be applied", "setting", s.Name, "err", err)
			continue
		}
		held[s.Name] = value
	}
	return conf, held
}

// topicDefaults returns the defaults for the store. They also carry a held log.cleaner.enable, since the store reads
// that setting only when it opens.
func (l *liveSettings) topicDefaults() store.TopicConfig {
	if l.held[cleanerSetting] == "false" {
		return l.conf.Store.Topic.WithoutCompaction()
	}
	return l.conf.Store.Topic
}

// RecordPolicy writes the policy in force to the metadata, unless it is recorded already. Call it again and again,
// since a full disk or a lost quorum can make it fail; the policy holds meanwhile.
func (st *Live) RecordPolicy(ctx context.Context) error {
	if err := st.record(ctx, nil); !errors.Is(err, errPolicyChanged) {
		return err
	}
	return nil // the next view has what another node wrote
}

var errPolicyChanged = errors.New("another node has just changed the recorded settings; try again")

// record writes the policy in force with the accepted values, and then puts those into force.
func (st *Live) record(ctx context.Context, accepted retention.Policy) error {
	p := &st.policy
	p.mu.Lock()
	next, rev := maps.Clone(p.inForce), p.rev
	maps.Copy(next, accepted)
	same := rev != 0 && maps.Equal(next, p.recorded)
	p.mu.Unlock()
	if same {
		return nil
	}

	value, err := json.Marshal(next)
	if err != nil {
		return err
	}
	out, err := p.meta.Txn(ctx, []meta.Cond{{Key: retention.PolicyKey, Rev: rev}},
		[]meta.Op{{Key: retention.PolicyKey, Value: value}})
	if err != nil {
		return fmt.Errorf("broker: record the settings of retention: %w", err)
	}
	if !out.Applied {
		return errPolicyChanged
	}

	// The lock was free during the write, so readPolicy may have seen this record or a later one already.
	p.mu.Lock()
	defer p.mu.Unlock()
	if out.Rev > p.rev {
		p.recorded, p.rev = next, out.Rev
		p.inForce = retention.Decide(next, p.wishes)
	}
	return nil
}

// Accept lets values take effect that the nodes have, but that keep less than the recorded ones. The caller names the
// values, so that it accepts nothing but what it has seen.
func (st *Live) Accept(ctx context.Context, values retention.Policy, validateOnly bool) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.policy.mu.Lock()
	wishes := st.policy.wishes
	st.policy.mu.Unlock()

	for name, value := range values {
		s, ok := retention.Named(name)
		if !ok {
			return &SettingError{Name: AcceptPrefix + name, Value: value, Reason: unknownSetting}
		}
		most, _ := s.Most(wishes)
		if value != most {
			return &SettingError{Name: name, Value: value, Reason: "the nodes have " + tellWishes(s, wishes)}
		}
	}
	if validateOnly {
		return nil
	}

	if err := st.recordFloors(ctx); err != nil {
		return err
	}
	if err := st.record(ctx, values); err != nil {
		return err
	}
	return st.reload()
}

// recordFloors comes before every change that may lower a default; under mu. A protected topic follows a raised default
// at once, but housekeeping stores its floor only later, and a change in between would take the topic back down.
func (st *Live) recordFloors(ctx context.Context) error {
	if st.static.Cluster != nil { // the default may just have been raised through another node
		if err := st.store.CatchUp(ctx); err != nil {
			return err
		}
		_ = st.reload() // the change may be the one that mends what cannot be applied
	}
	return st.store.RecordFloors(ctx)
}

// Findings names the settings in which a node differs from the policy in force, unless a run-time change overrides
// both. Each node speaks for itself, and for those whose release cannot.
func (st *Live) Findings() (all []status.Finding) {
	live, p := st.now.Load(), &st.policy
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, s := range retention.Settings {
		value := p.inForce[s.Name]
		differs := slices.ContainsFunc(p.wishes, func(w retention.Wish) bool {
			own, told := w.Values[s.Name]
			return told && (w.Node == p.own.Node || isOfOlderRelease(w)) && !s.Same(own, value)
		})
		if _, overridden := live.cluster[s.Name]; differs && !overridden && live.node[s.Name] == "" {
			all = append(all, heldFinding(s, value, p.wishes))
		}
	}
	return all
}

// isOfOlderRelease reports whether a wish was published by a release that does not write namedKey.
func isOfOlderRelease(w retention.Wish) bool {
	_, names := w.Values[namedKey]
	return w.Values != nil && !names
}

// heldFinding explains why a setting's value in force is not a node's own: either the nodes disagree, or they agree on
// a value that keeps less and has not been accepted.
func heldFinding(s retention.Setting, inForce string, wishes []retention.Wish) status.Finding {
	most, _ := s.Most(wishes)
	if slices.ContainsFunc(wishes, func(w retention.Wish) bool {
		v, told := w.Values[s.Name]
		return told && !s.Same(v, most)
	}) {
		apply := "all apply"
		if slices.ContainsFunc(wishes, isOfOlderRelease) {
			apply = "a node of an older release deletes by its own value; the others apply"
		}
		return status.Finding{Kind: status.KindRetentionDiffers,
			Text: fmt.Sprintf("the nodes disagree about %s (%s), and %s %s", s.Name, tellWishes(s, wishes), apply,
				shownValue(inForce)),
			Help: "give it the same value in the settings of every node, and restart those that you change"}
	}

	return status.Finding{Kind: status.KindRetentionHeld,
		Text: fmt.Sprintf("%s stays at %s, because %s keeps less and not every node's settings name it",
			s.Name, shownValue(inForce), shownValue(most)),
		Help: "name the value that you want in the settings of every node, and restart; or, to see what the new one would " +
			"delete, run: sekali config accept " + s.Name,
		Held: &status.HeldSetting{Name: s.Name, InForce: inForce, New: most}}
}

func tellWishes(s retention.Setting, wishes []retention.Wish) string {
	var each []string
	for _, w := range wishes {
		if value, told := w.Values[s.Name]; told {
			each = append(each, fmt.Sprintf("%s on node %d", shownValue(value), w.Node))
		}
	}
	return strings.Join(each, ", ")
}

func shownValue(value string) string { return cmp.Or(value, "an empty list") }

// logFindings logs each finding once; under mu.
func (st *Live) logFindings() {
	now := st.Findings()
	for _, f := range now {
		if !slices.ContainsFunc(st.logged, func(b status.Finding) bool { return b.Text == f.Text }) {
			st.log.Warn(f.Text, "help", f.Help)
		}
	}
	st.logged = now
}

// logShortened logs the settings that keep less under live than they did.
func (st *Live) logShortened(old, live *liveSettings) {
	for _, s := range retention.Settings {
		if st.followed.Load() == nil && len(st.changed(s.Name)) > 0 {
			continue // at the start, old lacks the stored changes
		}
		was, _ := old.conf.policyValue(s, &st.defaults)
		if value, _ := live.conf.policyValue(s, &st.defaults); s.KeepsLess(value, was) {
			st.log.Warn("a setting keeps less from now on", "setting", s.Name, "was", was, "value", value, "effect", s.Goes)
		}
	}
}
