package store

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"sekali/internal/idmap"
	"sekali/meta"
	"sekali/plog"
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
		{name: idWindowSetting, typ: TypeLong, def: "0", max: 30 * dayMs, valid: validIDWindow,
			doc: "For how long, at least, a record is dropped if one with the same message id is stored, in " +
				"milliseconds: from 1 second to 30 days; 0: message ids are off.",
			apply: func(c *TopicConfig, v value) { c.IDs.WindowMs = v.n }},
		{name: idHeaderSetting, typ: TypeString, def: "message-id", valid: validIDHeader,
			doc:   "The exact name of the header that holds a record's message id.",
			apply: func(c *TopicConfig, v value) { c.IDs.Header = v.text }},
		{name: idScopeSetting, typ: TypeString, def: "topic", valid: oneOf("topic", "partition"),
			doc: "Where a message id counts: 'topic' in all partitions, at most 64, which one node leads; 'partition' " +
				"only in its own.",
			apply: func(c *TopicConfig, v value) { c.IDs.PerPartition = v.text == "partition" }},
		{name: idMaxSetting, typ: TypeInt, def: strconv.Itoa(idmap.MaxIDsDefault), min: 1, max: 100_000_000,
			doc:   "How many message ids each partition remembers. Each reserves 48 bytes of sekali.dedup.memory.bytes.",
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

// IDBytes is the memory that the node's tables of message ids may reserve.
func (c *Config) IDBytes() int64 { return cmp.Or(c.IDBytesMax, IDBytesDefault) }

// idTopics is what the store keeps for the topics that have message ids.
type idTopics struct {
	mu     sync.Mutex // taken under any other lock
	groups map[TopicID]*plog.IDGroup
	listed atomic.Bool // FeatureMessageIDs is in the directory's features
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
	err := s.UseFeature(FeatureMessageIDs)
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

// checkIDs tests the settings of message ids that a topic of n partitions is to have; old are those it has.
func checkIDs(old, c idmap.Config, n int32, internal bool) error {
	switch {
	case !c.On():
	case internal:
		return &InvalidConfigError{idWindowSetting, "an internal topic cannot have message ids"}
	case c.TopicWide() && n > idPartitionsMax:
		return &InvalidConfigError{idScopeSetting, fmt.Sprintf("'topic' allows at most %d partitions, not %d: use "+
			"fewer, or the scope 'partition'", idPartitionsMax, n)}
	case old.On() && old.Header != c.Header:
		return &InvalidConfigError{idHeaderSetting, "it changes only while " + idWindowSetting + " is 0"}
	case old.On() && old.PerPartition != c.PerPartition:
		return &InvalidConfigError{idScopeSetting, "it changes only while " + idWindowSetting + " is 0"}
	}
	return nil
}

// admitIDs is checkIDs for a topic that is created or changed, and tests its reservation on top of others that are
// being made in the same call.
func (s *Store) admitIDs(old, c idmap.Config, n int32, internal bool, others int64) error {
	if err := checkIDs(old, c, n, internal); err != nil {
		return err
	}
	if more := c.Reserved(int(n)) - old.Reserved(int(n)); more > 0 {
		return s.reserveIDs(c, n, others+more)
	}
	return nil
}

// admitIDPartitions tests that a topic may grow to total partitions.
func (s *Store) admitIDPartitions(t *Topic, total int32) error {
	switch c := t.Config.IDs; {
	case !c.On():
		return nil
	case c.PerPartition && t.Config.Mirror == "":
		return fmt.Errorf("%w: with %s=partition, more partitions would send a repeated record to another one; set %s "+
			"to 0 first", ErrPartitions, idScopeSetting, idWindowSetting)
	case c.TopicWide() && total > idPartitionsMax:
		return fmt.Errorf("%w: with %s=topic a topic has at most %d", ErrPartitions, idScopeSetting, idPartitionsMax)
	}
	return s.reserveIDs(t.Config.IDs, total, t.Config.IDs.Reserved(int(total)-len(t.parts)))
}

// reserveIDs tests that a single node has room for so many more bytes of ids. In a cluster, Cluster.Place tests that.
func (s *Store) reserveIDs(c idmap.Config, partitions int32, more int64) error {
	if s.cl != nil {
		return nil
	}

	limit := s.c.IDBytes()
	for _, t := range s.cat.Load().ByID {
		more += t.Config.IDs.Reserved(len(t.parts))
	}
	if more > limit {
		return &InvalidConfigError{idMaxSetting, fmt.Sprintf("the node's topics would reserve %d bytes for message ids "+
			"(%d for each id of each partition), and sekali.dedup.memory.bytes is %d: %s",
			more, idmap.BytesPerID, limit, c.Remedy(int64(partitions), more, limit))}
	}
	return nil
}

// reserving makes a transaction of a cluster one of those that reserve memory for ids, which exclude each other.
func (t txn) reserving(state *meta.State) txn {
	return txn{append(t.conds, asRead(state, createdKey)), append(t.ops, meta.Op{Key: createdKey, Value: []byte("{}")})}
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
