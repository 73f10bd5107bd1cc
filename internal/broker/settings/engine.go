package settings

import (
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const minuteMs = 60 * 1000

// Settings that log lines name.
const (
	GroupBytesSetting = "sekali.groups.max.bytes"
	TxnBytesSetting   = "sekali.transactions.max.bytes"
)

// engineSettings are the rows of serverSettings about transactions and groups. Names, defaults and bounds are those of
// Kafka 4.4, where it has them.
func engineSettings() []Setting {
	return append(groupSettings(), []Setting{
		shared(withDefault(integer("transaction.max.timeout.ms", "The longest transaction.timeout.ms a producer may ask for.",
			1, math.MaxInt32, func(c *Config) *int64 { return &c.Txns.TimeoutMaxMs }), txnTimeoutMaxDefault)),
		shared(withDefault(integer("transactional.id.expiration.ms",
			"A transactional id unused for this long is forgotten, unless a transaction of it is open.",
			1, math.MaxInt32, func(c *Config) *int64 { return &c.Txns.IDExpireMs }), txnIDExpireDefault)),
		shared(withDefault(integer("transaction.state.log.num.partitions",
			"Partitions of __transaction_state when it is created.",
			1, PartitionsPerRequestMax, func(c *Config) *int32 { return &c.TxnPartitions }), internalPartitionsDefault)),
		withDefault(clamped("transaction.state.log.segment.bytes", "Segment size of __transaction_state when it is created.",
			1<<20, math.MaxInt32, func(c *Config) *int64 { return &c.TxnSegmentBytes }), internalSegmentDefault),
		{Name: "transaction.partition.verification.enable", Type: kmsg.ConfigTypeBoolean, Dynamic: true,
			Doc: "The first write of a transaction into a partition asks the coordinator whether it is open.",
			get: func(c *Config) string { return strconv.FormatBool(!c.VerifyOff) },
			set: func(c *Config, v string) error {
				on, err := parseBool(v)
				c.VerifyOff = err == nil && !on
				return err
			}},
		{Name: "transaction.two.phase.commit.enable", Type: kmsg.ConfigTypeBoolean, Shared: true,
			Doc: "Serve prepared transactions (sekali txn recover and prepare); has no effect with durability=written.",
			get: func(c *Config) string { return strconv.FormatBool(c.Txns.TwoPhase) },
			set: func(c *Config, v string) (err error) {
				c.Txns.TwoPhase, err = parseBool(v)
				return err
			}},
		shared(withDefault(integer("offsets.topic.num.partitions",
			"Partitions of __consumer_offsets when it is created.",
			1, PartitionsPerRequestMax, func(c *Config) *int32 { return &c.OffsetsPartitions }), internalPartitionsDefault)),
		withDefault(clamped("offsets.topic.segment.bytes", "Segment size of __consumer_offsets when it is created.",
			1<<20, math.MaxInt32, func(c *Config) *int64 { return &c.OffsetsSegmentBytes }), internalSegmentDefault),
		{Name: "offsets.retention.minutes", Type: kmsg.ConfigTypeInt, Shared: true,
			Doc: "After this long, a group that has left a topic fires no alert, and its offsets there may expire.",
			get: func(c *Config) string { return strconv.FormatInt(c.Groups.RetainMs/minuteMs, 10) },
			set: func(c *Config, v string) error {
				n, err := ParseBetween(v, 1, math.MaxInt32)
				if err == nil {
					c.Groups.RetainMs = n * minuteMs
				}
				return err
			}},
		clamped("offsets.retention.check.interval.ms", "How often expired offsets are removed.",
			1, LongestMs, func(c *Config) *int64 { return &c.Groups.RetainCheckMs }),
		integer("offset.metadata.max.bytes", "The longest metadata of a committed offset.",
			0, math.MaxInt32, func(c *Config) *int { return &c.Groups.MetadataMax }),
		integer("group.initial.rebalance.delay.ms", "How long the first rebalance of an empty group waits for more members.",
			0, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.InitialDelayMs }),
		integer("group.min.session.timeout.ms", "The shortest session.timeout.ms a member may ask for.",
			0, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.SessionMinMs }),
		integer("group.max.session.timeout.ms", "The longest session.timeout.ms a member may ask for.",
			0, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.SessionMaxMs }),
		integer("group.max.size", "Members a group of the classic protocol may have.",
			1, math.MaxInt32, func(c *Config) *int { return &c.Groups.SizeMax }),
		shared(integer("group.consumer.session.timeout.ms",
			"A member of the consumer protocol silent for this long is removed.",
			1, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.ConsumerSessionMs })),
		shared(integer("group.consumer.heartbeat.interval.ms", "How often members of the consumer protocol send a heartbeat.",
			1, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.ConsumerHeartbeatMs })),
		integer("group.consumer.regex.refresh.interval.ms",
			"Subscriptions by regular expression are resolved again after this long, since ACLs may change.",
			10_000, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.RegexRefreshMs }),
		dynamic(integer("group.consumer.assignment.interval.ms",
			"The least time between two assignments of a group of the consumer protocol with over 100 members; 0: no "+
				"wait. A group's own consumer.assignment.interval.ms applies at any size.",
			0, math.MaxInt32, func(c *Config) *int32 { return &c.Groups.AssignIntervalMs })),
		integer("group.consumer.max.size", "Members a group of the consumer protocol may have.",
			1, math.MaxInt32, func(c *Config) *int { return &c.Groups.ConsumerSizeMax }),
		integer(GroupBytesSetting, "Bytes of all groups' state; near it idle groups go, beyond it new ones are rejected.",
			1, stateBytesMax, func(c *Config) *int64 { return &c.Groups.StateBytesMax }),
		withDefault(integer(TxnBytesSetting, "Bytes of all transactional ids' state; beyond it new ones are rejected.",
			1, stateBytesMax, func(c *Config) *int64 { return &c.Txns.StateBytesMax }), stateBytesDefault),
	}...)
}

// validate tests rules between settings, as Kafka does at its start. The error is a *SettingError.
func (c *Config) validate() error {
	bad := func(name, reason string) error {
		return &SettingError{Name: name, Value: c.Get(name), Reason: reason}
	}
	switch g := &c.Groups; {
	case g.SessionMaxMs < g.SessionMinMs:
		return bad("group.max.session.timeout.ms", "below group.min.session.timeout.ms")
	case g.ConsumerHeartbeatMs >= g.ConsumerSessionMs:
		return bad("group.consumer.heartbeat.interval.ms", "not below group.consumer.session.timeout.ms")
	case c.ConnsMaxPerIP < 0 && len(c.ConnsMaxPerIPOf) == 0:
		return bad("max.connections.per.ip", "0 without max.connections.per.ip.overrides lets nobody in")
	}
	return c.tier.Check()
}
