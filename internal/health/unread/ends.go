package unread

import (
	"maps"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/node/holes"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// Ends are the offsets of a partition.
type Ends struct {
	Start, Stable, High int64
	Appended            int64 // the end of the log, which after a start may lie far above High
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

// logHistory is what is remembered of a partition from one measurement to the next.
type logHistory struct {
	ends     Ends // as its leader has last reported them
	reported bool
	samples  endSamples

	refusal Refusal // of this node: the first with the highest start

	stable, recordsEnd int64 // in the local log, the last record below stable ends at recordsEnd
}

type logHistories struct {
	mu sync.Mutex
	of map[partitionKey]logHistory

	catalog *store.Catalog // the latest that follow has seen
	seenAt  time.Duration  // monotonic
}

func (m *logHistories) get(k partitionKey) logHistory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[k]
}

func (m *logHistories) update(k partitionKey, change func(*logHistory)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	found := m.of[k]
	change(&found)
	m.of[k] = found
}

// follow returns the present catalog. It forgets deleted topics, and notes that new partitions had no record at the
// call before.
func (m *logHistories) follow(n *Node, clk clock.Clock) *store.Catalog {
	if !n.IsCurrent() { // a partition that it lacks may have records already
		return n.Store.Catalog()
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	old, oldAt := m.catalog, m.seenAt
	m.seenAt = clk.Mono()
	m.catalog = n.Store.Catalog()
	if old == nil || old == m.catalog {
		return m.catalog
	}

	maps.DeleteFunc(m.of, func(k partitionKey, _ logHistory) bool { return m.catalog.ByID[k.topic] == nil })
	for id, t := range m.catalog.ByID {
		known := 0
		if was := old.ByID[id]; was != nil {
			known = len(was.Partitions)
		}

		for number := known; number < len(t.Partitions); number++ {
			key := partitionKey{id, int32(number)}
			if h := m.of[key]; len(h.samples) == 0 {
				h.samples = endSamples{{at: oldAt}}
				m.of[key] = h
			}
		}
	}
	return m.catalog
}

// LocalEnds returns the ends of a log of this node. It reads the log only in a topic with message ids, and only once
// for each last stable offset.
func (w *Watcher) LocalEnds(t *store.Topic, partition int32, l *plog.Log) Ends {
	key := partitionKey{t.ID, partition}
	known := w.logs.get(key)

	at := plog.Tiered(l).Offsets()
	ends := Ends{Start: at.Start, Stable: at.Stable, High: at.High, Appended: at.End, Bytes: l.Size()}
	ends.Refusal = known.refusal
	if t.Config.IDs.WindowMs <= 0 {
		return ends
	}

	if known.stable != at.Stable {
		known.recordsEnd = holes.End(l, at.Start, at.Stable)
		w.logs.update(key, func(m *logHistory) { m.stable, m.recordsEnd = at.Stable, known.recordsEnd })
	}

	ends.Dropped = at.Stable - max(known.recordsEnd, at.Start)
	return ends
}

// BaselineEnds is a group.MeasureEnds. It is called after Attach.
func (w *Watcher) BaselineEnds(topics [][16]byte) map[[16]byte][]int64 {
	v, all := w.newView(), map[[16]byte][]int64{}
	for _, id := range topics {
		t := v.catalog.ByID[id]
		if t == nil {
			continue
		}

		for number := range int32(len(t.Partitions)) {
			all[id] = append(all[id], baselineEnd(v.partition(group.TP{Topic: t.Name, ID: id, Partition: number})))
		}
	}
	return all
}

// baselineEnd goes by the end of the log, since a follower's high watermark may lag behind an acknowledgement.
func baselineEnd(p *partition) int64 {
	if p == nil || p.stale || p.behind {
		return group.UnknownEnd
	}
	if end := max(p.High, p.Appended); end > p.Start {
		return end
	}
	return 0
}

// partition is a partition as one measurement sees it.
type partition struct {
	Ends
	topic   *store.Topic
	number  int32
	samples endSamples

	// stale says that the leader has not responded, and the ends are those of its last report. They serve for an age,
	// which must not fall because a node is down, and not for a lag.
	stale bool

	// behind says that the ends are those of a replica that is not in sync, so the log may have more records.
	behind bool
}

func (p *partition) key() partitionKey { return partitionKey{p.topic.ID, p.number} }

// endsBefore reports whether an offset is known to lie beyond the end of the log. A mirror may copy a group's offset
// before the records.
func (p *partition) endsBefore(offset int64) bool {
	return !p.stale && !p.behind && !p.mirrored() && offset > max(p.High, p.Appended)
}

func (p *partition) place(offset int64) dates.Place {
	return dates.Place{TopicID: p.topic.ID, Partition: p.number, Offset: offset}
}

// ask asks for the first record from an offset on that still exists.
func (p *partition) ask(offset int64) dates.Ask {
	return dates.Ask{Place: p.place(max(offset, p.Start)), Topic: p.topic.Name, End: p.Stable}
}

// view has the partitions of one measurement, each looked up once. One goroutine uses it.
type view struct {
	w          *Watcher
	began      time.Duration // monotonic; before any of the ends was read
	catalog    *store.Catalog
	leaders    Leaders
	partitions map[group.TP]*partition
}

func (w *Watcher) newView() *view {
	node := w.node.Load()
	return &view{w, w.clk.Mono(), w.logs.follow(&node.Node, w.clk), node.Leaders(), map[group.TP]*partition{}}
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

// partitionOrBlank is partition, but one that exists and whose ends are not known is stale and empty.
func (v *view) partitionOrBlank(tp group.TP) *partition {
	if p := v.partition(tp); p != nil {
		return p
	}
	if t := topicOf(v.catalog, tp); t != nil {
		return &partition{topic: t, number: tp.Partition, stale: true}
	}
	return nil
}

func (v *view) lookUp(tp group.TP) *partition {
	t := topicOf(v.catalog, tp)
	if t == nil {
		return nil
	}
	p := &partition{topic: t, number: tp.Partition}
	last := v.w.logs.get(p.key())
	p.samples = last.samples
	v.sampleEnd(t, p.number)

	_, inSync := v.leaders.Replica(t, p.number)
	if !inSync {
		if ends, ok := v.leaders.Ask(t, p.number); ok {
			v.w.logs.update(p.key(), func(m *logHistory) { m.ends, m.reported = ends, true })
			p.Ends = ends
			return p
		}
	}

	if l := t.Partitions[p.number]; l != nil && l.Err() == nil {
		p.Ends, p.behind = v.w.LocalEnds(t, p.number, l), !inSync
		return p
	}

	if last.reported {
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
