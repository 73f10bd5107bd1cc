package settings

import (
	"math"
	"time"

	"sekali/internal/group"
)

// Defaults of Config, used where a field is zero.
const (
	inFlightDefault      = 256 << 20 // bytes of requests held at a time
	connsDefault         = 10_000
	connsPerIPDefault    = math.MaxInt32
	pipelineDefault      = 64 // answers outstanding on one connection
	idleDefault          = 10 * time.Minute
	writeTimeoutDefault  = 30 * time.Second
	fetchWaitDefault     = 5 * 60 * 1000 // ms
	fetchBytesDefault    = 55 << 20
	numPartitionsDefault = 1
	syncersDefault       = 8
	recoveryDefault      = 2         // logs opened at a time
	producersDefault     = 1<<24 - 1 // remembered by one partition

	// producerExpireDefault: a producer idle for so long is forgotten.
	producerExpireDefault = 24 * time.Hour
	pidBlockDefault       = 1000

	internalPartitionsDefault = 50        // of each internal topic
	internalSegmentDefault    = 100 << 20 // bytes

	stateBytesDefault = 512 << 20 // kept of groups, and as much of transactional ids
	stateBytesMax     = 1 << 50

	txnTimeoutMaxDefault = 15 * 60 * 1000          // ms
	txnIDExpireDefault   = 7 * 24 * 60 * 60 * 1000 // ms
	txnSnapshotEvery     = 16 << 20                // bytes of a journal
	txnSnapshotLeast     = 1 << 20                 // the same, of few transactional ids
	txnRewriteEvery      = 16 << 20                // bytes of a journal beyond what is live
)

// pipelineMax bounds what PipelineMax may be set to: the ring of answers of every connection is that long.
const pipelineMax = 1 << 12

// failDelayDefault is how long a failed login waits for its answer.
const failDelayDefault = 100 * time.Millisecond

// PartitionsPerRequestMax bounds the partitions one CreateTopics or CreatePartitions request may make.
const PartitionsPerRequestMax = 10_000

// DescribePartitionsMax bounds the partitions of one DescribeTopicPartitions answer.
const DescribePartitionsMax = 2000

// watermarksDefault is the number of partitions above which watermarks are not shown as metrics.
const watermarksDefault = 1000

// Defaults is the configuration of a server nobody configured: one plain listener on the loopback address, data in
// ./data. Clock, Log and Store.FS stay nil, which stands for the real ones.
func Defaults() Config {
	c := Config{
		Listeners:  []Listener{{Addr: "127.0.0.1:9092"}},
		Admin:      "127.0.0.1:9644",
		AutoCreate: true,
	}
	c.Store.Dir = "./data"
	c.Store.WAL, c.Store.Recycle = true, true
	c.Groups.InitialDelayMs = group.Defaults().InitialDelayMs
	c.Fill()
	return c
}

// Fill sets what is zero and may not be.
func (c *Config) Fill() { c.keepZeros(c.fillZeros) }

func (c *Config) fillZeros() {
	for i := range serverSettings {
		if s := &serverSettings[i]; s.byDefault != 0 {
			s.fill(c, s.byDefault)
		}
	}

	setDefault(&c.ConnsMaxPerIP, connsPerIPDefault)
	c.Store.Clean, c.Store.Scrub = c.Store.Clean.WithDefaults(), c.Store.Scrub.WithDefaults()
	setDefault(&c.Txns.SnapshotEvery, txnSnapshotEvery)
	setDefault(&c.Txns.SnapshotLeast, txnSnapshotLeast)
	setDefault(&c.Txns.RewriteEvery, txnRewriteEvery)
	c.Txns.TV = 2 // the finalized transaction.version
	fillGroups(&c.Groups)
	c.PipelineMax = min(c.PipelineMax, pipelineMax)
	c.Limits = c.Limits.Defaults()
}

// fillGroups sets what is zero in the settings of groups; no setting of groups may be zero but the initial delay.
func fillGroups(c *group.Config) {
	d := group.Defaults()
	setDefault(&c.SessionMinMs, d.SessionMinMs)
	setDefault(&c.SessionMaxMs, d.SessionMaxMs)
	setDefault(&c.SizeMax, d.SizeMax)
	setDefault(&c.MetadataMax, d.MetadataMax)
	setDefault(&c.RetainMs, d.RetainMs)
	setDefault(&c.RetainCheckMs, d.RetainCheckMs)
	setDefault(&c.ConsumerSessionMs, d.ConsumerSessionMs)
	setDefault(&c.ConsumerHeartbeatMs, d.ConsumerHeartbeatMs)
	setDefault(&c.ConsumerSizeMax, d.ConsumerSizeMax)
	setDefault(&c.RegexRefreshMs, d.RegexRefreshMs)
	setDefault(&c.AssignIntervalMs, d.AssignIntervalMs)
	setDefault(&c.AssignAtOnceMax, d.AssignAtOnceMax)
	setDefault(&c.Migration, d.Migration)
	setDefault(&c.SnapshotEvery, d.SnapshotEvery)
	setDefault(&c.RewriteEvery, d.RewriteEvery)
	setDefault(&c.RewriteBytes, d.RewriteBytes)
	setDefault(&c.StateBytesMax, stateBytesDefault)
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Complete fills in the defaults and checks the rules between settings. The error is a *SettingError.
func (c *Config) Complete() error {
	c.Fill()
	if err := c.validate(); err != nil || c.Cluster == nil {
		return err
	}

	if err := c.validateCluster(); err != nil {
		return err
	}
	c.joinCluster()
	return nil
}
