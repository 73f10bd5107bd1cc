// Package engine joins the store with the transaction coordinator and the consumer groups: their journals are
// partitions of the internal topics, markers go through it into the partitions of the store, and a transactional batch
// is appended by it, with the coordinator's consent, in the order that exactly-once needs (I8).
//
// It knows no protocol and no sockets. A server drives it by requests, a simulator by calls; with Config.Txns.Inline
// and Config.Groups.Inline it owns no goroutine.
package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/feature"
	"sekali/internal/group"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// Names of the internal topics.
const (
	TxnTopic     = "__transaction_state"
	OffsetsTopic = "__consumer_offsets"
)

// Config is what New needs. Zero numbers are replaced by the defaults of limits.go.
type Config struct {
	Store    *store.Store
	Meta     meta.MetadataStore
	FS       vfs.FS
	Clock    clock.Clock
	PIDBlock int64 // producer ids reserved at a time

	Txns   coord.Config
	Groups group.Config

	TxnPartitions       int32 // transaction.state.log.num.partitions, when the topic is made
	TxnSegmentBytes     int64 // transaction.state.log.segment.bytes, when the topic is made
	OffsetsPartitions   int32 // offsets.topic.num.partitions, when the topic is made
	OffsetsSegmentBytes int64 // offsets.topic.segment.bytes, when the topic is made

	VerifyOff bool          // transaction.partition.verification.enable=false
	RetryFor  time.Duration // an Add that meets a transaction about to end is repeated so long; negative: not at all

	Cluster *Cluster // nil: a single node

	// Fault is told of what failed and is not answered to anybody. It must not block.
	Fault func(what string, err error)
}

// Engine is one running coordinator with its groups. Its methods may be called from any goroutine; Load, Close and
// Tick by one caller at a time, and nothing after Close but what the comments of the parts allow. Owner: the maker.
type Engine struct {
	c      Config
	st     *store.Store
	clk    clock.Clock
	pids   *coord.ProducerIDs
	txns   *coord.Coordinator
	groups *group.Manager

	cluster *shards // nil on a single node

	txnParts, offsetsParts atomic.Pointer[[]*partition] // nil until the topic exists
	loaded                 atomic.Bool
	verifyOff              atomic.Bool

	making sync.Mutex // one creation and loading at a time

	stopping context.Context
	stop     context.CancelFunc
}

// New joins a store that is open. Nothing is loaded yet: until Load or Ensure coordinator and groups answer that they
// are loading, while producer ids are given out, above all that partitions remember.
func New(c Config) *Engine {
	c.fill()
	if c.Store.Written() {
		c.Txns.TwoPhase = false // a power cut could lose the mark of a prepared transaction
	}
	if c.Store.AwaitsKafkaSettings() && c.Groups.RetainMs == group.Defaults().RetainMs {
		c.Groups.RetainMs = -1 // Kafka's offsets.retention.minutes is not known
	}
	e := &Engine{c: c, st: c.Store, clk: c.Clock}
	e.SetVerifyOff(c.VerifyOff)
	e.stopping, e.stop = context.WithCancel(context.Background())
	var blocks coord.PIDs = &reportedBlocks{PIDs: pidBlocks{c.Meta, c.Clock}, fault: c.Fault}
	if c.Cluster != nil {
		e.cluster = newShards(e, *c.Cluster)
		blocks = quorumBlocks{e}
	}
	e.pids = coord.NewProducerIDs(blocks, c.PIDBlock)
	e.pids.Above(e.usedPIDs())
	snaps := func(prefix string, of *atomic.Pointer[[]*partition]) *snapshots {
		return &snapshots{fs: c.FS, dir: c.Store.Dir(), prefix: prefix, fault: c.Fault,
			journal: func(shard int) *partition { return nth(of.Load(), shard) }}
	}
	calm, fresh := c.Store.Timekeeper().Calm(), c.Store.Timekeeper().Freshness()
	c.Txns.Freshness = fresh
	if c.Groups.Aged == nil {
		c.Groups.Aged = func() int64 { return calm.Wall() - fresh.Staleness() }
	}
	c.Groups.UseMixed = func() error { return c.Store.UseFeature(feature.MixedGroups) }
	c.Groups.Queues.UseFeature = func() error { return c.Store.UseFeature(feature.ShareGroups) }
	e.groups = group.New(c.Groups, topics{c.Store}, snaps(GroupSnapshotPrefix, &e.offsetsParts), calm)
	c.Txns.RenewedBelow = c.Store.RenewedBelow()
	e.txns = coord.New(c.Txns, e.pids, sink{e}, snaps(TxnSnapshotPrefix, &e.txnParts), calm)
	return e
}

func nth(ps *[]*partition, n int) *partition {
	if ps == nil || n < 0 || n >= len(*ps) {
		return nil
	}
	return (*ps)[n]
}

// PIDs gives out producer ids. They need no journal.
func (e *Engine) PIDs() *coord.ProducerIDs { return e.pids }

// Txns is the transaction coordinator.
func (e *Engine) Txns() *coord.Coordinator { return e.txns }

// Groups are the consumer groups.
func (e *Engine) Groups() *group.Manager { return e.groups }

// Loaded reports whether the journals have been read: before that every request about a transaction or a group is
// answered that the coordinator is loading.
func (e *Engine) Loaded() bool { return e.loaded.Load() }

// Idle reports that there are no internal topics yet, so that no transaction and no group can exist. A cluster node
// cannot know that.
func (e *Engine) Idle() bool {
	byName := e.st.Catalog().ByName
	return e.cluster == nil && byName[TxnTopic] == nil && byName[OffsetsTopic] == nil
}

// Tick lets time pass: timeouts, sessions, expiry, steps of rewriting. It is called about every 100 ms and costs what
// is due.
func (e *Engine) Tick() {
	if !e.loaded.Load() {
		return
	}
	e.groups.Tick()
	if e.cluster != nil {
		e.cluster.tick()
	}
	e.txns.Tick()
}

// CloseGroups answers everything that waits for a group and ends the groups. Close does it, too; a server calls it
// before, so that nobody waits for a rebalance while it stops. Markers that arrive later count at the next start.
func (e *Engine) CloseGroups() { e.groups.Close() }

// Close ends coordinator, groups and producer ids. What waits for an answer gets one. The store must still be open.
func (e *Engine) Close() {
	e.stop()
	e.txns.Close()
	e.groups.Close()
	e.pids.Close()
}

// BeforeDelete tells coordinator and groups that topics go and returns when what they wrote about them is durable
// (store.DeleteTopics): no marker and no offset of one will reach a topic that is made under its name later. An error
// leaves the deletion to be tried again.
func (e *Engine) BeforeDelete(topics []store.Topic) error {
	if e.cluster != nil {
		return nil // each group shard writes its tombstones (Cluster.Gone), and markers go by the topic's id
	}
	if e.Idle() {
		return nil // nobody knows any topic
	}
	if !e.loaded.Load() {
		return ErrLoading
	}
	ids, tps := make([][16]byte, len(topics)), make([]group.TP, len(topics))
	for i, t := range topics {
		ids[i], tps[i] = t.ID, group.TP{Topic: t.Name, ID: t.ID}
	}
	answers := make(chan error, 2)
	e.txns.TopicsDeleted(ids, func(err error) { answers <- err })
	e.groups.TopicsDeleted(tps, func(err error) { answers <- err })
	if err := errors.Join(<-answers, <-answers); err != nil {
		return err
	}
	return e.flush()
}

// flush makes durable what the journals hold. Their answers mean that only with durability=fsync; with
// durability=written a power cut could give the offsets of a deleted topic to one made anew under its name.
func (e *Engine) flush() error {
	for _, parts := range []*[]*partition{e.offsetsParts.Load(), e.txnParts.Load()} {
		for _, p := range *parts {
			if err := p.flush(); err != nil {
				return fmt.Errorf("engine: flush %s: %w", p.tp, err)
			}
		}
	}
	return nil
}

// ErrLoading: the journals of coordinator and groups are not read yet.
var ErrLoading = errors.New("engine: coordinators are loading")
