package feature

import (
	"cmp"
	"slices"
	"strings"
)

// The settings of groups that Kafka has too.
const (
	SessionSetting        = "consumer.session.timeout.ms"
	HeartbeatSetting      = "consumer.heartbeat.interval.ms"
	AssignIntervalSetting = "consumer.assignment.interval.ms"

	LockSetting           = "share.record.lock.duration.ms"
	LimitSetting          = "share.delivery.count.limit"
	WindowSetting         = "share.partition.max.record.locks"
	QueueSessionSetting   = "share.session.timeout.ms"
	QueueHeartbeatSetting = "share.heartbeat.interval.ms"
	StartSetting          = "share.auto.offset.reset"
	IsolationSetting      = "share.isolation.level"
	RenewSetting          = "share.renew.acknowledge.enable"
	DeadCopySetting       = "errors.deadletterqueue.copy.record.enable"
	DeadTopicSetting      = "errors.deadletterqueue.topic.name"
)

// The settings of consumer groups that Kafka lacks.
const (
	GroupHoldSetting  = "sekali.consumer.hold.enable"
	HeldTopicsSetting = "sekali.consumer.hold.topics"
)

// The settings of queues that Kafka lacks.
const (
	QueuePrefix = "sekali.share."

	BackoffSetting          = QueuePrefix + "backoff.ms"
	BackoffMaxSetting       = QueuePrefix + "backoff.max.ms"
	ParkSetting             = QueuePrefix + "park.enable"
	FormerDeadTopicsSetting = QueuePrefix + "former.letter.topics"
	FormerIDsSetting        = QueuePrefix + "former.topic.ids"
	QueueHoldSetting        = QueuePrefix + "hold.enable"
	OrderedSetting          = QueuePrefix + "ordered"
	PassLettersSetting      = QueuePrefix + "ordered.pass.letters"
	PausedSetting           = QueuePrefix + "paused"
	TopicSetting            = QueuePrefix + "topic"
)

// Type is how the value of a group's setting is parsed.
type Type int

const (
	// AsKafka is a setting with Kafka's type, bounds and default.
	AsKafka Type = iota
	// Switch is true or false.
	Switch
	// Millis is a duration of up to ten years, in milliseconds.
	Millis
	// Text is any text.
	Text
)

// GroupSetting is a setting of a consumer group or a queue that has an effect.
type GroupSetting struct {
	Name    string
	Type    Type
	Default string
	Doc     string

	Feature string // what a value turns on, if an earlier release would ignore it
	Waits   string // a feature whose level the setting needs, but which only the group's later data turns on
}

// GroupSettings has a row for each such setting. It must not be changed.
var GroupSettings = []GroupSetting{
	{Name: AssignIntervalSetting,
		Doc: "The least time between two assignments; if set, it holds for a group of any size."},
	{Name: HeartbeatSetting, Doc: "How often members of the consumer protocol send a heartbeat."},
	{Name: SessionSetting, Doc: "A member of the consumer protocol silent for this long is removed."},

	{Name: GroupHoldSetting, Type: Switch, Default: "false", Feature: GroupHolds,
		Doc: "Whether retention by time waits for the records that the consumer group has not committed."},

	{Name: HeldTopicsSetting, Type: Text, Feature: GroupHolds,
		Doc: "The topics in which retention waits for the consumer group. Its coordinator adds those that it reads."},

	{Name: DeadCopySetting, Doc: "Whether a dead letter has the key, value and headers of its record."},
	{Name: DeadTopicSetting, Doc: "The topic for dead letters. Without one, a record that would get one is dropped."},
	{Name: StartSetting, Doc: "Where a share group starts in a topic."},
	{Name: LimitSetting,
		Doc: "How many times a share group delivers a record before it gives up. If no limit is configured, a " +
			"queue without dead letters or parking keeps retrying the record instead of dropping it."},
	{Name: QueueHeartbeatSetting, Doc: "How often members of a share group send a heartbeat."},
	{Name: IsolationSetting, Doc: "Whether a share group gets only committed records."},
	{Name: WindowSetting, Doc: "How many delivered records of one partition may be unfinished in a share group."},
	{Name: LockSetting, Doc: "How long a worker of a share group may hold a record before it is delivered again."},
	{Name: RenewSetting, Doc: "Whether workers may renew their locks."},
	{Name: QueueSessionSetting, Doc: "A member of a share group silent for this long is removed."},

	{Name: BackoffSetting, Type: Millis, Default: "0", Waits: QueueDelays,
		Doc: "How long a record waits after its first failed delivery. Each further failure doubles that."},

	{Name: BackoffMaxSetting, Type: Millis, Default: "900000", Waits: QueueDelays,
		Doc: "The longest wait that the doubling of the backoff leads to."},

	{Name: ParkSetting, Type: Switch, Default: "true", Waits: QueueDelays,
		Doc: "Whether a record at the delivery limit waits for a redrive if it gets no dead letter."},

	{Name: FormerDeadTopicsSetting, Type: Text, Feature: QueueRules,
		Doc: "Earlier dead-letter topics, which may have the last copies of unresolved dead letters."},

	{Name: FormerIDsSetting, Type: Text, Feature: QueueRules,
		Doc: "The ids by which dead letters from before a mirror's takeover name the queue's topics."},

	{Name: QueueHoldSetting, Type: Switch, Default: "false", Feature: QueueRules,
		Doc: "Whether retention by time waits for the records that the queue has not finished."},

	{Name: OrderedSetting, Type: Switch, Default: "false", Feature: QueueRules,
		Doc: "Whether a record is delivered only when every earlier one with its key is finished."},

	{Name: PassLettersSetting, Type: Switch, Default: "false", Feature: QueueRules,
		Doc: "Whether an ordered queue goes on with a key, instead of blocking it, after a dead letter or parked record."},

	{Name: PausedSetting, Type: Switch, Default: "false", Feature: QueueRules,
		Doc: "Whether the queue is paused, and delivers no records."},

	{Name: TopicSetting, Type: Text, Feature: QueueRules,
		Doc: "The only topic that a worker of Go, HTTP or consume may make the queue begin."},
}

// GroupSettingNamed returns the row of a setting, or an empty one if the setting has no effect.
func GroupSettingNamed(name string) GroupSetting {
	i := slices.IndexFunc(GroupSettings, func(s GroupSetting) bool { return s.Name == name })
	if i < 0 {
		return GroupSetting{}
	}
	return GroupSettings[i]
}

// Level returns the feature level from which a cluster takes the setting; 0: any.
func (s GroupSetting) Level() int { return Named(cmp.Or(s.Feature, s.Waits)).Level }

// OfQueues reports whether the setting is one of share groups, and not of consumer groups.
func (s GroupSetting) OfQueues() bool {
	return !strings.HasPrefix(strings.TrimPrefix(s.Name, "sekali."), "consumer.")
}

// OfGroup lists the features that a group's stored settings turn on.
func OfGroup(set map[string]string) (names []string) {
	for _, s := range GroupSettings {
		if s.Feature != "" && set[s.Name] != "" && !slices.Contains(names, s.Feature) {
			names = append(names, s.Feature)
		}
	}
	return names
}
