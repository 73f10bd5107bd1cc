package settings

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sekali/internal/base/retention"
	"sekali/internal/broker/kafkaconf"
	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/share"
	"sekali/internal/share/spare"
)

// queueSizeMax is the broker's limit of a share group's size.
const queueSizeMax = "group.share.max.size"

// queueRows are the rows of serverSettings for the defaults and limits of share groups.
func queueRows() []Setting {
	all := []Setting{kafkaRow(queueSizeMax, "The most members of a share group."),
		shared(dynamic(unless("sekali.share.verify.producers",
			"After a restore, a failover or a queue's deletion, an offset may belong to another record. With true, "+
				"a queue rejects a Java worker's transactional acknowledgements that may date from before that "+
				"event.",
			func(c *Config) *bool { return &c.trustsReceipts }))),
		shared(dynamic(unless(share.AutoCreateSetting, "If a worker names a queue that does not exist, the broker "+
			"creates the queue, unless the topic has or had a queue from sekali queue create.",
			func(c *Config) *bool { return &c.forbidsNewQueues })))}
	for _, row := range feature.GroupSettings {
		if s, _ := kafkaconf.LookupGroup(row.Name); row.OfQueues() && s.Broker != "" {
			all = append(append(all, kafkaRow(s.Broker, row.Doc)), limitRows(row.Name)...)
		}
	}
	return all
}

// queueCache has the settings of share groups in their parsed form.
type queueCache struct {
	mu      sync.Mutex
	version uint64
	stored  map[string]map[string]string
	parsed  map[string]share.Settings // by group; "" for all without settings of their own
}

// forget makes the next use parse the settings again, since the node's defaults have changed.
func (c *queueCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.parsed)
}

// Spares are the records of share groups that every node has.
func (st *Live) Spares() *spare.Records { return &st.spares }

// limitLeaseMs is for how long after a confirmation of the settings a delivery limit may drop records. A failed
// delivery cannot wait for the next confirmation, so after that time the queue keeps the record instead. No higher
// limit is acknowledged sooner without this node.
const limitLeaseMs = int64(cluster.SettingsLease / time.Millisecond)

// OfQueue is queues.Config.Settings. It asks the store each time, because a setting that came a tick late could fix
// the wrong start or drop a record.
func (st *Live) OfQueue(id string) share.Settings {
	stale := st.store.Timekeeper().Freshness().Staleness() > limitLeaseMs

	c := &st.queues
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored, version := st.store.GroupSettings(c.version); version != c.version || c.parsed == nil {
		c.version, c.stored = version, stored
		c.parsed = map[string]share.Settings{}
	}

	own, key := c.stored[id], ""
	if own != nil {
		key = id
	}
	set, ok := c.parsed[key]
	if !ok {
		set = parseQueue(own, st.Current().Get)
		c.parsed[key] = set
	}

	// The delivery limit may drop records only if somebody chose it, for the group or on every node, and only while
	// the settings are known to be current: see limitLeaseMs.
	set.LimitChosen = set.LimitChosen || st.policy.namedByAll("group."+feature.LimitSetting)
	set.LimitChosen = set.LimitChosen && !stale
	return set
}

// LongestLock is the longest that any share group may lock a record without a renewal.
func (st *Live) LongestLock() (longest time.Duration) {
	for _, name := range []string{"group." + feature.LockSetting, "group.share.max.record.lock.duration.ms"} {
		ms, _ := strconv.ParseInt(st.Current().Get(name), 10, 64) // Set has checked it
		longest = max(longest, time.Duration(ms)*time.Millisecond)
	}
	return longest
}

// TrustsReceipts reports whether the operator has turned off the checks for receipts of workers from before.
func (st *Live) TrustsReceipts() bool { return st.Current().trustsReceipts }

// MayCreateQueue is queues.Config.MayCreate. Where somebody has created a queue on purpose, an unknown name is taken
// for a mistyped or deleted one, and a new queue would deliver all finished jobs again.
func (st *Live) MayCreateQueue(topics []string) bool {
	return !st.Current().forbidsNewQueues && !slices.ContainsFunc(topics, st.hasCreatedQueue)
}

// QueueMayBegin is queues.Config.MayBegin. An auto-created queue begins no topic on which it could not be created.
func (st *Live) QueueMayBegin(id, topic string) bool {
	own := st.store.GroupConfig(id)
	created := own[share.ParkSetting] == "true" || strings.TrimSpace(own[share.TopicSetting]) != ""
	return created || !st.hasCreatedQueue(topic)
}

func (st *Live) hasCreatedQueue(topic string) bool {
	all, _ := st.store.GroupSettings(0)
	for id, own := range all {
		if st.wasCreatedFor(id, own, topic) {
			return true
		}
	}
	return false
}

// wasCreatedFor reports whether sekali queue create has made a group for a topic. That sets share.TopicSetting, which
// outlives the queue. A queue without it, which reads several topics or is older than the setting, is known by the
// share.ParkSetting that the command turns on.
func (st *Live) wasCreatedFor(id string, own map[string]string, topic string) bool {
	if named := strings.TrimSpace(own[share.TopicSetting]); named != "" && named == topic {
		return true
	}
	return own[share.ParkSetting] == "true" && st.QueueHasBegun(id, topic)
}

// QueueHasBegun reports whether a queue exists, and has a start in the topic that has this name now.
func (st *Live) QueueHasBegun(id, topic string) bool {
	g, t := st.spares.Get(id), st.store.Catalog().ByName[topic]
	return g != nil && t != nil && g.Fresh[topic].ID == t.ID
}

// DoubtsReceipts is queues.Config.Doubts. A restore counts for every topic, since one may have been created again.
func (st *Live) DoubtsReceipts(topic string) bool {
	t := st.store.Catalog().ByName[topic]
	return !st.TrustsReceipts() && (st.store.RenewedBelow() > 0 || (t != nil && t.Mirrored))
}

// namedByAll reports whether the settings of every node give a setting of the policy a value.
func (p *policy) namedByAll(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.wishes) > 0 &&
		!slices.ContainsFunc(p.wishes, func(w retention.Wish) bool { return !slices.Contains(w.Named, name) })
}

// parseQueue returns a queue's settings: its own, and for the rest the broker's values or the defaults.
func parseQueue(own map[string]string, broker kafkaconf.Broker) share.Settings {
	number := func(name string) int64 {
		n, _ := kafkaconf.GroupValue(name, own, broker)
		return n
	}
	millis := func(name string) time.Duration { return time.Duration(number(name)) * time.Millisecond }
	word := func(name string) string { return strings.ToLower(strings.TrimSpace(own[name])) }

	set := share.Defaults()
	set.Lock = millis(feature.LockSetting)
	set.Session, set.Heartbeat = millis(feature.QueueSessionSetting), millis(feature.QueueHeartbeatSetting)
	if set.Heartbeat >= set.Session { // the broker's settings have changed since the group's were checked
		set.Heartbeat = max(set.Session/3, time.Millisecond)
	}

	set.DeliveryLimit, set.Window = int16(number(feature.LimitSetting)), number(feature.WindowSetting)
	park := word(share.ParkSetting)
	set.LimitChosen = own[feature.LimitSetting] != "" || park == "true"
	set.Parks = park != "false"
	if ms, err := strconv.ParseInt(own[share.BackoffSetting], 10, 64); err == nil {
		set.Backoff = time.Duration(ms) * time.Millisecond
	}
	if ms, err := strconv.ParseInt(own[share.BackoffMaxSetting], 10, 64); err == nil {
		set.BackoffMax = time.Duration(ms) * time.Millisecond
	}

	set.SizeMax, _ = strconv.Atoi(broker(queueSizeMax)) // checked when it was set
	set.Renew, set.DeadCopy = word(feature.RenewSetting) != "false", word(feature.DeadCopySetting) == "true"
	set.Ordered, set.PassLetters = word(share.OrderedSetting) == "true", word(share.PassLettersSetting) == "true"
	set.Holds = holds(own)
	set.DeadTopic = strings.TrimSpace(own[share.DeadTopicSetting])
	set.FormerDeadTopics = own[share.FormerDeadTopicsSetting]
	set.Paused = word(share.PausedSetting) == "true"
	set.Topic = strings.TrimSpace(own[share.TopicSetting])

	if level := word(feature.IsolationSetting); level != "" {
		set.Committed = level == "read_committed"
	}
	switch start, age, _ := strings.Cut(word(feature.StartSetting), ":"); start {
	case "": // the default stays
	case "latest":
		set.Start = share.Latest
	case "by_duration":
		set.Start, set.StartAge = share.ByDuration, isoDuration(age)
	default:
		set.Start = share.Earliest
	}
	return set
}

// isoDuration reads pNdtNhNmN.Ns. What it cannot read is taken to be very long, which skips no record.
func isoDuration(text string) time.Duration {
	const day, longest = 24 * time.Hour, 100 * 365 * 24 * time.Hour
	date, clock, _ := strings.Cut(strings.TrimPrefix(text, "p"), "t")
	days, errDays := strconv.ParseUint("0"+strings.TrimSuffix(date, "d"), 10, 15)
	rest, errRest := time.ParseDuration("0s" + clock)
	if errDays != nil || errRest != nil || rest > longest {
		return longest
	}
	return time.Duration(days)*day + rest
}
