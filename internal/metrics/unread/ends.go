package unread

import (
	"maps"
	"sync"
	"time"

	"sekali/group"
	"sekali/internal/front/dates"
	"sekali/internal/node/holes"
	"sekali/plog"
	"sekali/store"
)

// Ends are the offsets of a partition.
type Ends struct {
	Start, Stable, High int64
	Dropped             int64 // offsets of dropped duplicates just below Stable; most consumers never commit past them
	Bytes               int64 // on the disk
	Refusal             Refusal
}

// Leaders knows the partitions of a cluster, or of a single node. One goroutine calls it.
type Leaders interface {
	// Replica reports whether this node leads a partition, and whether it has an in-sync replica of it.
	Replica(t *store.Topic, partition int32) (leads, inSync bool)
	// Ask returns the ends of a partition that another node leads. It reports false if that does not respond in time.
	Ask(t *store.Topic, partition int32) (Ends, bool)
}

type partitionKey struct {
	topic  [16]byte
	number int32
}

// memo is what is remembered of a partition from one measurement to the next.
type memo struct {
	ends     Ends // as its leader has last reported them
	reported bool

	refusal Refusal // of this node: the first with the highest start

	stable, recordsEnd int64 // in the local log, the last record below stable ends at recordsEnd
}

type memos struct {
	mu sync.Mutex
	of map[partitionKey]memo
}

func (m *memos) get(k partitionKey) memo {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[k]
}

func (m *memos) update(k partitionKey, change func(*memo)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	found := m.of[k]
	change(&found)
	m.of[k] = found
}

// prune forgets deleted topics.
func (m *memos) prune(c *store.Catalog) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.of, func(k partitionKey, _ memo) bool { return c.ByID[k.topic] == nil })
}

// LocalEnds returns the ends of a log of this node. It reads the log only in a topic with message ids, and only once
// for each last stable offset.
func (w *Watcher) LocalEnds(t *store.Topic, partition int32, l *plog.Log) Ends {
	key := partitionKey{t.ID, partition}
	known := w.memos.get(key)

	at := plog.Tiered(l).Offsets()
	ends := Ends{Start: at.Start, Stable: at.Stable, High: at.High, Bytes: l.Size(), Refusal: known.refusal}
	if t.Config.IDs.WindowMs <= 0 {
		return ends
	}

	if known.stable != at.Stable {
		known.recordsEnd = holes.End(l, at.Start, at.Stable)
		w.memos.update(key, func(m *memo) { m.stable, m.recordsEnd = at.Stable, known.recordsEnd })
	}

	ends.Dropped = at.Stable - max(known.recordsEnd, at.Start)
	return ends
}

// partition is a partition as one measurement sees it.
type partition struct {
	Ends
	topic  *store.Topic
	number int32

	// stale says that the leader has not responded, and the ends are those of its last report. They serve for an age,
	// which must not fall because a node is down, and not for a lag.
	stale bool
}

func (p *partition) key() partitionKey { return partitionKey{p.topic.ID, p.number} }

func (p *partition) place(offset int64) dates.Place {
	return dates.Place{TopicID: p.topic.ID, Partition: p.number, Offset: offset}
}

// ask asks for the first record from an offset on that still exists.
func (p *partition) ask(offset int64) dates.Ask {
	return dates.Ask{Place: p.place(max(offset, p.Start)), Topic: p.topic.Name, End: p.Stable}
}

// used is Backlog.Used for a record. The bytes that follow it are estimated from its offset.
func (p *partition) used(offset int64, age time.Duration) (part float64) {
	c := &p.topic.Config
	if !c.Delete {
		return 0
	}

	if c.RetainMs >= 0 {
		part = float64(age.Milliseconds()) / float64(max(c.RetainMs, 1))
	}
	if c.RetainBytes >= 0 && offset < p.Stable {
		bytes := float64(p.Bytes) * float64(p.Stable-offset) / float64(p.Stable-p.Start)
		part = max(part, bytes/float64(max(c.RetainBytes, 1)))
	}
	return part
}

// view has the partitions of one measurement, each looked up once. One goroutine uses it.
type view struct {
	w          *Watcher
	catalog    *store.Catalog
	leaders    Leaders
	partitions map[group.TP]*partition
}

func (w *Watcher) newView() *view {
	node := w.node.Load()
	return &view{w, node.Store.Catalog(), node.Leaders(), map[group.TP]*partition{}}
}

// partition returns nil if the partition does not exist or its ends are not known.
func (v *view) partition(tp group.TP) *partition {
	p, met := v.partitions[tp]
	if !met {
		p = v.lookUp(tp)
		v.partitions[tp] = p
	}
	return p
}

func (v *view) lookUp(tp group.TP) *partition {
	t := topicOf(v.catalog, tp)
	if t == nil {
		return nil
	}
	p := &partition{topic: t, number: tp.Partition}

	if _, inSync := v.leaders.Replica(t, p.number); !inSync {
		if ends, ok := v.leaders.Ask(t, p.number); ok {
			v.w.memos.update(p.key(), func(m *memo) { m.ends, m.reported = ends, true })
			p.Ends = ends
			return p
		}
	}

	if l := t.Partitions[p.number]; l != nil && l.Err() == nil {
		p.Ends = v.w.LocalEnds(t, p.number, l)
		return p
	}

	if last := v.w.memos.get(p.key()); last.reported {
		p.Ends, p.stale = last.ends, true
		return p
	}
	return nil
}

// leaderStart returns the log start on the leader, which alone proves a loss: a follower may lack records that its
// leader still has.
func (v *view) leaderStart(p *partition) (start int64, ok bool) {
	if leads, _ := v.leaders.Replica(p.topic, p.number); leads {
		return p.Start, true
	}

	ends, ok := v.leaders.Ask(p.topic, p.number)
	return ends.Start, ok
}

// topicOf returns the topic of a partition that exists, or nil. A tp without an id means the present topic.
func topicOf(c *store.Catalog, tp group.TP) *store.Topic {
	t := c.ByName[tp.Topic]
	if t == nil || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return nil
	}
	if tp.ID != [16]byte{} && tp.ID != t.ID {
		return nil
	}
	return t
}
