package engine

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/group"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// Cluster is what the engine of a cluster node needs from the node. No function may wait for another node, and none
// is called before Load. Such an engine coordinates the groups and transactions of the partitions that it leads.
type Cluster struct {
	// Confirm runs a confirm round (R12): done gets nil when all in-sync replicas still follow the epoch.
	Confirm func(tp store.TP, epoch int32, done func(error))
	// Leads reports whether the node's newest view names it the leader under the epoch. That view is never older than
	// the store's catalog, so a successor knows of every creation and deletion that a shard has acted on.
	Leads func(tp store.TP, epoch int32) bool
	// Gone reports that a shard holds no offsets of a topic in deletion, and never will again.
	Gone func(topic [16]byte, shard int32)
	// Verify passes a request to Engine.Register on the coordinator's node. done runs once, within seconds.
	Verify func(in coord.Part, check coord.Check, done func(coord.Registration))
	// Markers is coord.Term.Markers for a partition of the transaction log. It ends in Engine.Mark on each leader.
	Markers func(shard store.TP, tps []coord.TP, m batch.Marker, prepare int64, done func(coord.TP, error))
	// Loaded, if set, reports that a shard has begun to serve.
	Loaded func()
	// Timeout bounds a reservation of producer ids; 0: 5 s.
	Timeout time.Duration
}

const (
	clusterTimeoutDefault = 5 * time.Second

	// A journal that could not be read is read again after loadPauseFirst, then twice as late each time.
	loadPauseFirst = time.Second
	loadPauseMax   = time.Minute
)

// shards are the partitions of the internal topics that a cluster node leads.
type shards struct {
	Cluster
	e *Engine

	topicsMoved atomic.Bool       // since deleting was read
	deleting    []store.TopicInfo // of Tick

	mu           sync.Mutex
	groups, txns journals
	creation     *creation // under way

	fencesMu sync.RWMutex
	fences   map[partitionKey]*fence // of every partition that is led here
}

// journals are the partitions of one internal topic. shards.mu owns the slices.
type journals struct {
	topic, prefix string // prefix: of the snapshot files
	coordinator   interface {
		Share(partitions int)
		Expect(partition int)
		Resign(partition int)
	}
	terms []*term         // by partition; nil: led elsewhere
	files []chan struct{} // by partition: the turn to use its snapshot file
}

// term returns nil for a partition that is led elsewhere.
func (j *journals) term(partition int32) *term {
	if partition < 0 || int(partition) >= len(j.terms) {
		return nil
	}
	return j.terms[partition]
}

// creation is one attempt to create internal topics. err is set before done is closed.
type creation struct {
	done chan struct{}
	err  error
}

func newShards(e *Engine, c Cluster) *shards {
	set(&c.Timeout, clusterTimeoutDefault)
	if c.Loaded == nil {
		c.Loaded = func() {}
	}
	return &shards{Cluster: c, e: e, fences: map[partitionKey]*fence{},
		groups: journals{topic: OffsetsTopic, prefix: GroupSnapshotPrefix},
		txns:   journals{topic: TxnTopic, prefix: TxnSnapshotPrefix}}
}

// journalsOf returns nil for any topic but the internal ones.
func (c *shards) journalsOf(topic string) *journals {
	switch topic {
	case OffsetsTopic:
		return &c.groups
	case TxnTopic:
		return &c.txns
	}
	return nil
}

// open is Load. It comes before any log has a role.
func (c *shards) open() error {
	c.groups.coordinator, c.txns.coordinator = c.e.groups, c.e.txns
	c.e.st.Watch(func([]string) { c.topicsMoved.Store(true) })
	c.topicsMoved.Store(true)

	for _, j := range []*journals{&c.groups, &c.txns} {
		j.coordinator.Share(1) // whatever their number turns out to be, none is led here yet
		t := c.e.st.Catalog().ByName[j.topic]
		if t == nil {
			continue
		}
		for n, l := range t.Partitions {
			if err := c.checkSnapshot(j, n, l); err != nil {
				return err
			}
		}
	}

	c.e.loaded.Store(true)
	return nil
}

// ensure creates an internal topic, and the offsets topic with it, unless this or another node has. Callers that
// overlap share one attempt.
func (c *shards) ensure(topic string) error {
	// An attempt that this call has only joined may have been for the offsets topic alone, so a second one may be needed.
	for attempts := 0; attempts < 2 && c.e.st.Catalog().ByName[topic] == nil; attempts++ {
		c.mu.Lock()
		attempt, first := c.creation, c.creation == nil
		if first {
			attempt = &creation{done: make(chan struct{})}
			c.creation = attempt
		}
		c.mu.Unlock()

		if first {
			attempt.err = c.e.create(topic == TxnTopic)
			c.mu.Lock()
			c.creation = nil
			c.mu.Unlock()
			close(attempt.done)
		}

		<-attempt.done
		if attempt.err != nil {
			return attempt.err
		}
	}
	return nil
}

// Lead reports that the log of a partition has become the leader's under an epoch. If it is one of an internal topic,
// its shard is loaded when the high watermark has reached the start of the epoch (R12). It does not block.
func (e *Engine) Lead(tp store.TP, l *plog.Log, epoch int32) {
	c, n := e.cluster, int(tp.Partition)
	if c == nil {
		return
	}

	c.raiseFence(tp, l, epoch)
	j, topic := c.journalsOf(tp.Topic), e.st.Catalog().ByName[tp.Topic]
	if j == nil || topic == nil || n >= len(topic.Partitions) {
		return
	}

	t := &term{c: c, of: j, log: l, epoch: epoch, pause: loadPauseFirst, reported: map[store.TopicID]bool{}}
	t.journal = e.partition(tp)
	t.journal.term = t

	c.mu.Lock()
	if j.terms == nil { // an internal topic never grows
		j.terms = make([]*term, len(topic.Partitions))
		j.coordinator.Share(len(j.terms))
	}
	if old := j.terms[n]; old != nil {
		old.ended.Store(true)
	}
	j.terms[n], t.file = t, j.file(n)
	j.coordinator.Expect(n)
	c.mu.Unlock()

	l.AfterCommitted(epoch, l.Role().Start, &plog.Waiter{Fn: func(err error) {
		if err != nil {
			e.Resign(tp, epoch)
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.load(t)
	}})
}

// Resign reports that the log of a partition no longer leads under an epoch. Its shard, if it has one, is dropped, and
// the requests that wait for it get NOT_COORDINATOR. It does not block.
func (e *Engine) Resign(tp store.TP, epoch int32) {
	c := e.cluster
	if c == nil {
		return
	}
	c.dropFence(tp, epoch)
	j := c.journalsOf(tp.Topic)
	if j == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if t := j.term(tp.Partition); t != nil && t.epoch == epoch {
		t.ended.Store(true)
		j.terms[tp.Partition] = nil
		j.coordinator.Resign(int(tp.Partition))
	}
}

// Coordinates reports whether Lead was called for a partition of __consumer_offsets and this epoch, and Resign was not.
func (e *Engine) Coordinates(partition, epoch int32) bool {
	c := e.cluster
	if c == nil {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.groups.term(partition)
	return t != nil && t.epoch == epoch
}

// TxnEpoch returns the coordinator epoch of a partition of __transaction_state that a cluster node has loaded.
func (e *Engine) TxnEpoch(partition int32) (epoch int32, loaded bool) {
	return e.cluster.loaded(&e.cluster.txns, partition)
}

// ServesTxn reports whether a cluster node has loaded the shard of a transactional id.
func (e *Engine) ServesTxn(id string) bool {
	return e.cluster.serves(&e.cluster.txns, id, coord.Partition)
}

// ServesGroup reports whether a cluster node has loaded the shard of a group.
func (e *Engine) ServesGroup(id string) bool {
	return e.cluster.serves(&e.cluster.groups, id, group.Partition)
}

func (c *shards) loaded(j *journals, partition int32) (epoch int32, loaded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := j.term(partition); t != nil {
		return t.epoch, t.loaded.Load()
	}
	return -1, false
}

func (c *shards) serves(j *journals, id string, partition func(string, int32) int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(j.terms) == 0 {
		return false
	}
	t := j.term(partition(id, int32(len(j.terms))))
	return t != nil && t.loaded.Load()
}

// load hands a term to its coordinator, under mu.
func (c *shards) load(t *term) {
	if t.ended.Load() {
		return
	}
	tp := t.journal.tp
	if tp.Topic == OffsetsTopic {
		adopted := group.Term{Journal: offsetsJournal{t.journal}, Snapshots: t, Confirm: t.confirm}
		c.e.groups.Adopt(int(tp.Partition), adopted, func(err error) { t.adopted("load groups", err) })
		return
	}

	adopted := coord.Term{
		Epoch: t.epoch, Journal: txnJournal{t.journal}, Snapshots: t, Confirm: t.confirm,
		Markers: func(tps []coord.TP, m batch.Marker, prepare int64, done func(coord.TP, error)) {
			c.Markers(tp, tps, m, prepare, done)
		},
	}
	c.e.txns.Adopt(int(tp.Partition), adopted, func(err error) { t.adopted("load transactions", err) })
}

// adopted takes the outcome of a load.
func (t *term) adopted(what string, err error) {
	if err == nil {
		t.loaded.Store(true)
		t.c.Loaded()
		return
	}

	if t.check() == nil && !errors.Is(err, group.ErrClosed) && !errors.Is(err, coord.ErrClosed) {
		t.c.e.c.Fault(what, fmt.Errorf("%s, to be tried again: %w", t.journal.tp, err))
	}
	t.failed.Store(true)
}

// tick repeats the loads that failed, and removes the offsets of topics in deletion.
func (c *shards) tick() {
	if c.topicsMoved.Swap(false) {
		c.deleting = c.e.st.Deleting()
	}

	now := c.e.clk.Mono()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, j := range []*journals{&c.groups, &c.txns} {
		for _, t := range j.terms {
			switch {
			case t == nil:
			case t.loaded.Load():
				if j == &c.groups {
					c.dropTopics(t)
				}
			case t.failed.Swap(false):
				// The load has failed since the last tick: plan its next attempt.
				t.retryAt, t.pause = now+t.pause, min(2*t.pause, loadPauseMax)
			case t.retryAt > 0 && now >= t.retryAt:
				t.retryAt = 0
				c.load(t)
			}
		}
	}
}

// dropTopics has a shard write the tombstones of the topics in deletion that it has not reported gone, under mu.
func (c *shards) dropTopics(t *term) {
	if t.dropping.Load() {
		return
	}
	if len(c.deleting) == 0 {
		clear(t.reported)
		return
	}

	var topics []group.TP
	for _, d := range c.deleting {
		if !t.reported[d.ID] {
			topics = append(topics, group.TP{Topic: d.Name, ID: d.ID})
		}
	}
	if len(topics) == 0 {
		return
	}

	shard := t.journal.tp.Partition
	t.dropping.Store(true)
	c.e.groups.DropTopics(int(shard), topics, func(err error) {
		defer t.dropping.Store(false)
		if err != nil {
			return
		}
		for _, topic := range topics {
			t.reported[topic.ID] = true
			c.Gone(topic.ID, shard)
		}
	})
}
