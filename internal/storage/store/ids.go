package store

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/feature"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/meta"
)

// IDSettingPrefix begins the names of the topic settings of message ids, which Kafka does not have.
const IDSettingPrefix = "sekali.dedup."

// IDBytesDefault is the default of Config.IDBytesMax.
const IDBytesDefault = 1 << 30

const (
	idWindowSetting = IDSettingPrefix + "window.ms"
	idHeaderSetting = IDSettingPrefix + "header"
	idScopeSetting  = IDSettingPrefix + "scope"
	idMaxSetting    = IDSettingPrefix + "max.ids"

	idWindowMinMs = 1000
	idHeaderMax   = 256
	// idPartitionsMax bounds a topic whose ids count across partitions: a lookup asks each of them.
	idPartitionsMax = 64
)

// withIDRules adds the settings of message ids to Kafka's, in the order of their names.
func withIDRules(table []rule) []rule {
	table = append(table, []rule{
		{name: idWindowSetting, typ: TypeLong, def: "0", max: feature.IDWindowMax.Milliseconds(), valid: validIDWindow,
			doc: "For how long, at least, a record is dropped if one with the same message id is stored, in " +
				"milliseconds: from 1 second to 3650 days; 0: message ids are off.",
			apply: func(c *TopicConfig, v value) { c.IDs.WindowMs = v.n }},
		{name: idHeaderSetting, typ: TypeString, def: "message-id", valid: validIDHeader,
			doc:   "The exact name of the header that holds a record's message id.",
			apply: func(c *TopicConfig, v value) { c.IDs.Header = v.text }},
		{name: idScopeSetting, typ: TypeString, def: "topic", valid: oneOf("topic", "partition"),
			doc: "Where a message id counts: 'topic' in all partitions, at most 64, which one node leads; 'partition' " +
				"only in its own.",
			apply: func(c *TopicConfig, v value) { c.IDs.PerPartition = v.text == "partition" }},
		{name: idMaxSetting, typ: TypeInt, min: 1, max: 100_000_000,
			doc: "The most message ids that a partition remembers. Unset: no limit, but 500000 with " +
				"sekali.dedup.when.full=forget, or in a cluster below feature level 7.",
			apply: func(c *TopicConfig, v value) { c.IDs.MaxIDs = int(v.n) }},
		{name: IDSettingPrefix + "when.full", typ: TypeString, def: "refuse", valid: oneOf("refuse", "forget"),
			doc: "What happens at sekali.dedup.max.ids: 'refuse' rejects new message ids until old ones expire, " +
				"'forget' forgets the oldest early.",
			apply: func(c *TopicConfig, v value) { c.IDs.Forget = v.text == "forget" }},
		{name: IDSettingPrefix + "on.conflict", typ: TypeString, def: "refuse", valid: oneOf("refuse", "drop"),
			doc: "What happens to a record with a known message id and another key or value: 'refuse' rejects its " +
				"batch, 'drop' drops the record.",
			apply: func(c *TopicConfig, v value) { c.IDs.DropConflicts = v.text == "drop" }},
		{name: IDSettingPrefix + "require.id", typ: TypeBool, def: "false",
			doc:   "Whether a record without a message id is rejected, while sekali.dedup.window.ms is set.",
			apply: func(c *TopicConfig, v value) { c.IDs.Require = v.b }},
	}...)
	slices.SortStableFunc(table, func(a, b rule) int { return strings.Compare(a.name, b.name) })
	return table
}

func validIDWindow(v string) string {
	if ms, _ := strconv.ParseInt(v, 10, 64); ms > 0 && ms < idWindowMinMs {
		return "the value must be 0, or at least 1000 (one second)"
	}
	return ""
}

func validIDHeader(v string) string {
	switch {
	case v == "" || len(v) > idHeaderMax:
		return "the name must have 1 to 256 bytes"
	case v == idmap.RequestHeader:
		return "that header is reserved"
	}
	return ""
}

// IDBytes is the memory that the node's tables of message ids may take.
func (c *Config) IDBytes() int64 { return cmp.Or(c.IDBytesMax, IDBytesDefault) }

// idMaxDefault is the limit of a topic that does not set idMaxSetting; 0: none. A topic that forgets needs one, and a
// node of 0.5.0 applies one in any case.
func (c *TopicConfig) idMaxDefault() int {
	if c.IDs.Forget || c.idsInMemory {
		return idmap.MaxIDsDefault
	}
	return 0
}

// idMax is the limit of ids in force for each partition; 0: none.
func (c *TopicConfig) idMax() int { return cmp.Or(c.IDs.MaxIDs, c.idMaxDefault()) }

// idTopics is what the store keeps for the topics that have message ids.
type idTopics struct {
	mu     sync.Mutex // taken under any other lock
	groups map[TopicID]*plog.IDGroup
	listed atomic.Bool // feature.MessageIDs is in the directory's features

	inMemory atomic.Bool // the cluster is below the level of feature.IDRuns; stored under Store.mu
	node     idmap.Node  // what the logs of all topics share
}

// init tells the logs what they may take, before the first opens.
func (t *idTopics) init(s *Store) {
	t.node.MemoryBytes, t.node.Sizes = s.c.IDBytes(), s.c.IDSizes
	t.node.Permits = func() bool { return !t.inMemory.Load() }
	t.node.List = func() error { return s.UseFeature(feature.IDRuns) }

	// Expect and Arrived only count, so this pair is even also for an append that nobody has announced. At worst a round
	// then begins without another's append.
	t.node.Pause, t.node.Resume = s.Arrived, s.Expect
}

// IDFill tells how near a partition of a topic is to rejecting new message ids, from 0 to 1: the share that it has of
// its limit, or the share of their memory that the node's ids take, whichever is more. It takes no lock.
func (s *Store) IDFill(t *Topic, l *plog.Log) float64 {
	fill := float64(s.ids.node.Usage().MemoryBytes) / float64(s.c.IDBytes())
	if most := t.Config.idMax(); most > 0 {
		return max(fill, float64(l.IDStats().IDs)/float64(most))
	}
	return fill
}

// topicDefaults returns the defaults of topic settings at the cluster's feature level; under mu.
func (s *Store) topicDefaults() TopicConfig {
	d := s.defaults
	if d.base == nil {
		d = builtin
	}
	d.idsInMemory = s.ids.inMemory.Load()
	return d
}

// followLevel lifts the default limit of ids from all topics once the cluster's level allows runs; under mu.
func (s *Store) followLevel(state *meta.State) {
	inMemory := !allows(state, feature.IDRuns)
	if s.ids.inMemory.Swap(inMemory) != inMemory {
		s.reconfigure(maps.Keys(s.cat.Load().ByName))
	}
}

// IDGroup returns what the logs of a topic share, or nil if none of them has had a window since the start.
func (s *Store) IDGroup(id TopicID) *plog.IDGroup {
	s.ids.mu.Lock()
	defer s.ids.mu.Unlock()
	return s.ids.groups[id]
}

// join returns the group for a log that gets a window.
func (t *idTopics) join(id TopicID) *plog.IDGroup {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.groups == nil {
		t.groups = map[TopicID]*plog.IDGroup{}
	}
	if t.groups[id] == nil {
		t.groups[id] = new(plog.IDGroup)
	}
	return t.groups[id]
}

// show gives a topic's group the logs that the catalog is about to show.
func (t *idTopics) show(topic *Topic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[topic.ID]; g != nil {
		g.SetLogs(topic.Partitions)
	}
}

func (t *idTopics) drop(id TopicID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.groups, id)
}

// useIDs lists the feature, before a topic gets a window.
func (s *Store) useIDs() error {
	if s.ids.listed.Load() {
		return nil
	}
	err := s.UseFeature(feature.MessageIDs)
	s.ids.listed.Store(err == nil)
	return err
}

// noticeIDs lists the feature where this store did not set the window: another node did, or the list was repaired.
func (s *Store) noticeIDs() error {
	s.ids.mu.Lock()
	used := len(s.ids.groups) > 0
	s.ids.mu.Unlock()
	if used {
		return s.useIDs()
	}
	return nil
}

// checkIDs tests the settings of message ids that a topic of n partitions is to have.
func checkIDs(c idmap.Config, n int32, internal bool) error {
	switch {
	case !c.On():
	case internal:
		return &InvalidConfigError{idWindowSetting, "an internal topic cannot have message ids"}
	case c.TopicWide() && n > idPartitionsMax:
		return &InvalidConfigError{idScopeSetting, fmt.Sprintf("'topic' allows at most %d partitions, not %d: use "+
			"fewer, or the scope 'partition'", idPartitionsMax, n)}
	}
	return nil
}

// checkIDPartitions tests that a topic may grow to total partitions.
func checkIDPartitions(t *Topic, total int32) error {
	switch c := t.Config.IDs; {
	case !c.On():
		return nil
	case c.PerPartition && t.Config.Mirror == "":
		return fmt.Errorf("%w: with %s=partition, more partitions would send a repeated record to another one; set the "+
			"scope 'topic' first, which allows %d partitions, and keep it for a whole window", ErrPartitions,
			idScopeSetting, idPartitionsMax)
	case c.TopicWide() && total > idPartitionsMax:
		return fmt.Errorf("%w: with %s=topic a topic has at most %d", ErrPartitions, idScopeSetting, idPartitionsMax)
	}
	return nil
}

// grownFields returns what changes in the record of a topic that grows to total partitions. Growth without a window is
// not noted: releases up to 0.6.0 advise it for the scope 'partition', and above 64 partitions there is no other way.
func (d *draft) grownFields(t *Topic, total int32) map[string]any {
	fields := map[string]any{"partitions": total}
	if t.Config.IDs.On() && t.Config.Mirror == "" {
		fields["grown_ms"] = d.s.c.Clock.Wall()
	}
	return fields
}

// checkIDScope rejects the change from the scope 'topic' to 'partition' while the window reaches back to before
// partitions were added. Keys have moved since, so a duplicate that is dropped now would miss its original.
//
// A new or longer window is checked where the request is served, since an operator may consent to that. A mirror's copy
// must follow its source.
func (d *draft) checkIDScope(t *Topic, c idmap.Config) error {
	narrows := t.Config.IDs.TopicWide() && c.On() && c.PerPartition
	if !narrows || t.Config.Mirror != "" {
		return nil
	}

	rec, err := d.activeRecord(t)
	if err != nil || rec.GrownMs == 0 {
		return err
	}
	left := clock.Millis(rec.GrownMs + c.WindowMs - d.s.c.Clock.Wall())
	if left <= 0 {
		return nil
	}
	return &InvalidConfigError{idScopeSetting, fmt.Sprintf("partitions were added within the window, so under "+
		"'partition' a repeat could miss its original and be stored again; use the scope 'topic' for another %v",
		max(left.Round(time.Second), time.Second))}
}

// shareIDs tests new settings of a topic against the cluster, and adds to their transaction what a window or a
// mirror needs.
func (s *Store) shareIDs(state *meta.State, topic *Topic, set map[string]string, t txn) (txn, error) {
	c := s.overDefaults(TopicConfig{Set: set})
	if c.Mirror != "" && topic.Config.Mirror == "" {
		if c.IDs != topic.Config.IDs { // the record can be rewritten only once in a transaction
			return txn{}, &InvalidConfigError{idWindowSetting, "message ids cannot change while a mirror adopts the topic"}
		}
		mark, err := rewrite(state, topic, "mirrored", true)
		return txn{t.conds, append(t.ops, mark.ops...)}, err
	}

	if !c.IDs.On() {
		return t, nil
	}
	if s.cl.CheckIDs != nil {
		if err := s.cl.CheckIDs(topic.ID, set); err != nil {
			return txn{}, err
		}
	}
	mark, err := rewrite(state, topic, "ids", true)
	return txn{t.conds, append(t.ops, mark.ops...)}, err
}
