package engine

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"sekali/group"
	"sekali/plog"
	"sekali/store"
)

// Cluster is what the engine of a cluster node needs from the node. No function may block, and none is called before
// the first Lead. Such an engine coordinates the groups of the partitions that it leads, and no transactions.
type Cluster struct {
	// Confirm runs a confirm round (R12): done gets nil when all in-sync replicas still follow the epoch.
	Confirm func(tp store.TP, epoch int32, done func(error))
	// Leads reports whether the node's newest view names it the leader under the epoch. That view is never older than
	// the store's catalog, so a successor knows of every creation and deletion that a shard has acted on.
	Leads func(tp store.TP, epoch int32) bool
	// Gone reports that a shard holds no offsets of a topic in deletion, and never will again.
	Gone func(topic [16]byte, shard int32)
	// Timeout bounds a reservation of producer ids; 0: 5 s.
	Timeout time.Duration
}

const (
	clusterTimeoutDefault = 5 * time.Second

	// A journal that could not be read is read again after loadPauseFirst, then twice as late each time.
	loadPauseFirst = time.Second
	loadPauseMax   = time.Minute
)

// shards are the partitions of __consumer_offsets that a cluster node leads.
type shards struct {
	Cluster
	e *Engine

	topicsMoved atomic.Bool       // since deleting was read
	deleting    []store.TopicInfo // of Tick

	mu       sync.Mutex
	terms    []*term         // by partition; nil: led elsewhere
	files    []chan struct{} // by partition: the turn to use its snapshot file
	creation *creation       // under way
}

// creation is one attempt to create the offsets topic. err is set before done is closed.
type creation struct {
	done chan struct{}
	err  error
}

func newShards(e *Engine, c Cluster) *shards {
	set(&c.Timeout, clusterTimeoutDefault)
	return &shards{Cluster: c, e: e}
}

// open is Load. It comes before any log has a role.
func (c *shards) open() error {
	c.e.groups.Share(1) // whatever their number turns out to be, none is led here yet
	c.e.st.Watch(func([]string) { c.topicsMoved.Store(true) })
	c.topicsMoved.Store(true)
	if t := c.e.st.Catalog().ByName[OffsetsTopic]; t != nil {
		for n, l := range t.Partitions {
			if err := c.checkSnapshot(n, l); err != nil {
				return err
			}
		}
	}
	c.e.loaded.Store(true)
	return nil
}

// ensure creates the offsets topic unless this or another node has. Callers that overlap share one attempt.
func (c *shards) ensure() error {
	if c.e.st.Catalog().ByName[OffsetsTopic] != nil {
		return nil
	}
	c.mu.Lock()
	attempt, first := c.creation, c.creation == nil
	if first {
		attempt = &creation{done: make(chan struct{})}
		c.creation = attempt
	}
	c.mu.Unlock()
	if first {
		attempt.err = c.e.create()
		c.mu.Lock()
		c.creation = nil
		c.mu.Unlock()
		close(attempt.done)
	}
	<-attempt.done
	return attempt.err
}

// Lead reports that the log of a partition has become the leader's under an epoch. If it is one of __consumer_offsets,
// its groups are loaded when the high watermark has reached the start of the epoch (R12). It does not block.
func (e *Engine) Lead(tp store.TP, l *plog.Log, epoch int32) {
	topic := e.st.Catalog().ByName[OffsetsTopic]
	c, n := e.cluster, int(tp.Partition)
	if c == nil || tp.Topic != OffsetsTopic || topic == nil || n >= len(topic.Partitions) {
		return
	}
	t := &term{c: c, log: l, epoch: epoch, pause: loadPauseFirst, reported: map[store.TopicID]bool{}}
	t.journal = e.partition(tp)
	t.journal.term = t
	c.mu.Lock()
	if c.terms == nil { // an internal topic never grows
		c.terms = make([]*term, len(topic.Partitions))
		e.groups.Share(len(c.terms))
	}
	if old := c.terms[n]; old != nil {
		old.ended.Store(true)
	}
	c.terms[n], t.file = t, c.file(n)
	e.groups.Expect(n)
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

// Resign reports that the log of a partition no longer leads under an epoch. Its groups are dropped, and the requests
// that wait for them get NOT_COORDINATOR. It does not block.
func (e *Engine) Resign(tp store.TP, epoch int32) {
	c, n := e.cluster, int(tp.Partition)
	if c == nil || tp.Topic != OffsetsTopic {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if n < len(c.terms) && c.terms[n] != nil && c.terms[n].epoch == epoch {
		c.terms[n].ended.Store(true)
		c.terms[n] = nil
		e.groups.Resign(n)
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
	return int(partition) < len(c.terms) && c.terms[partition] != nil && c.terms[partition].epoch == epoch
}

// load hands a term to the groups, under mu.
func (c *shards) load(t *term) {
	if t.ended.Load() {
		return
	}
	tp := t.journal.tp
	adopted := group.Term{Journal: offsetsJournal{t.journal}, Snapshots: t, Confirm: t.confirm}
	c.e.groups.Adopt(int(tp.Partition), adopted, func(err error) {
		if err == nil {
			t.loaded.Store(true)
			return
		}
		if t.check() == nil && !errors.Is(err, group.ErrClosed) {
			c.e.c.Fault("load groups", fmt.Errorf("%s, to be tried again: %w", tp, err))
		}
		t.failed.Store(true)
	})
}

// tick repeats the loads that failed, and removes the offsets of topics in deletion.
func (c *shards) tick() {
	if c.topicsMoved.Swap(false) {
		c.deleting = c.e.st.Deleting()
	}
	now := c.e.clk.Mono()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.terms {
		switch {
		case t == nil:
		case t.loaded.Load():
			c.dropTopics(t)
		case t.failed.Swap(false):
			t.retryAt, t.pause = now+t.pause, min(2*t.pause, loadPauseMax)
		case t.retryAt > 0 && now >= t.retryAt:
			t.retryAt = 0
			c.load(t)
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
