package queues

import (
	"maps"
	"slices"
	"time"

	"sekali/internal/base/actor"
	"sekali/internal/share"
)

// group is one share group. Its memory is ahead of the journal; responses wait for the journal (Q1).
type group struct {
	*Table
	id     string
	record share.Group
	parts  map[share.TP]*partition
	open   int // claims

	keyPlaces map[string]*keyPlaces // by topic

	members  map[string]*member
	workers  map[string]*worker
	epoch    int32
	rejoinBy time.Duration // members from before the load may be unknown until then

	streak streak

	altering bool // a reset or deletion is being written, and the group takes no requests
	deleted  bool
	writer
}

// partition is a share.Partition with what waits for it.
type partition struct {
	*share.Partition
	expiry *actor.Timer
	leader int32
	parked bool // the leader waits for a notice
	weight int

	cached  int           // its CacheWeight
	fetched time.Duration // when a leader last asked for records
	surveys surveys
	split   splitSighting

	failedMs int64 // when a delivery last failed
}

func (t *Table) newPartition(state *share.Partition) *partition {
	return &partition{Partition: state, surveys: surveys{patient: t.shard.Now() + surveyPatience}}
}

// create makes a group of which the journal has no record.
func (t *Table) create(id string) *group {
	g := t.add(id, share.Group{Native: true, Fresh: map[string]share.Bits{}})
	g.pending.record = true

	if t.unused != nil && t.unused.id == id {
		t.unused = nil
	}
	return g
}

// createFor is create for a worker that names a missing group. It returns nil if the worker may not create one.
func (t *Table) createFor(id string, who share.Worker, topics []string) *group {
	if may := t.service.cfg.MayCreate; may != nil && !may(topics) {
		t.warn("a worker names a queue that does not exist, and gets no records", "group", id, "client", who.ClientID,
			"host", who.Host, "help", "check the name, or run sekali queue create")
		return nil
	}

	t.service.cfg.Logger.Warn("a worker has created a queue by naming it", "group", id, "client", who.ClientID,
		"host", who.Host, "help", "if the name is mistyped, stop the worker, since it may repeat finished records; "+
			"otherwise sekali queue create --if-not-exists adds dead letters and the hold on retention")
	return t.create(id)
}

func (t *Table) add(id string, record share.Group) *group {
	g := &group{Table: t, id: id, record: record, parts: map[share.TP]*partition{}, members: map[string]*member{}}
	g.workers = map[string]*worker{}
	g.ticketed = ticketRecords{}
	g.keyPlaces = map[string]*keyPlaces{}
	g.recall()

	t.groups[id] = g
	t.shard.Hold(groupCost + len(id))
	return g
}

func (g *group) settings() *share.Settings {
	set := g.service.cfg.Settings(g.id)
	if full := g.hooks().DiskFull; full != nil {
		set.DiskFull = full()
	}
	if delays := g.hooks().Delays; delays != nil {
		set.Delays = delays()
	}

	set.Wall, set.Tight = g.shard.Wall(), g.tight(&set)
	return &set
}

// recordDefaults marks a group of an earlier release, so that it keeps share.Defaults if its coordinator moves to a
// node that is not upgraded yet.
func (g *group) recordDefaults() {
	if g.record.Native {
		return
	}

	g.record.Native = true
	g.pending.record, g.pending.spare = true, true
	for tp := range g.parts {
		g.pending.touch(tp)
	}
}

func (g *group) sorted() []*partition {
	return slices.SortedFunc(maps.Values(g.parts), func(a, b *partition) int { return a.Compare(b.TP) })
}

// fresh returns the partitions of a topic to which share.auto.offset.reset applies.
func (g *group) fresh(tp share.TP, partitions int32) share.Bits {
	if known, ok := g.record.Fresh[tp.Topic]; ok && known.ID == tp.ID {
		return known
	}
	return share.AllOf(tp.ID, partitions)
}

// begin gives a partition a new state. Its topic has so many partitions.
func (g *group) begin(from share.Progress, partitions int32) *partition {
	p := g.newPartition(share.NewPartition(from, g.newIncarnation()))
	if old := g.parts[from.TP]; old != nil {
		p.Inherit(old.Partition)
	}

	g.remove(from.TP)
	g.parts[from.TP] = p

	g.record.Fresh[from.Topic] = g.fresh(from.TP, partitions).Without(from.Partition)
	g.pending.record, g.pending.spare = true, true
	return p
}

// remove forgets the state of a partition, if it has one.
func (g *group) remove(tp share.TP) {
	if p := g.parts[tp]; p != nil {
		g.shard.Timers().Stop(p.expiry)
		g.shard.Hold(-p.weight)
		p.weight = 0
		delete(g.parts, tp)
		delete(g.keyPlaces, tp.Topic)
		g.touchPages(tp, p.Pages())
		g.pending.touch(tp)
	}
}

// current returns a partition if it still has this incarnation.
func (g *group) current(tp share.TP, incarnation int64) *partition {
	if p := g.parts[tp]; p != nil && p.Incarnation() == incarnation {
		return p
	}
	return nil
}

// settle acts on the changes of a partition, and reports whether they need a write.
func (g *group) settle(p *partition, set *share.Settings) bool {
	e, hooks := p.Settle(g.shard.Now(), set), g.hooks()
	g.shard.Hold(p.Weight() - p.weight)
	p.weight = p.Weight()
	g.weighCache(p)
	g.streak.note(p, &e, set)

	for _, records := range e.Dropped {
		g.pending.drops = append(g.pending.drops, drop{p.TP, records})
	}
	g.touchPages(p.TP, e.Pages)
	if e.Changed {
		g.pending.touch(p.TP)
		g.writeSoon()
	}

	// Only an earlier expiry moves the timer. One that fires too early settles the partition again, and so is set anew.
	if timers := g.shard.Timers(); e.Expiry != share.Never && !p.expiry.FiresBy(e.Expiry) {
		timers.Stop(p.expiry)
		p.expiry = timers.At(e.Expiry, func() {
			set := g.settings()
			g.late.noteExpiries(g, p, set)
			p.Expire(g.shard.Now(), set)
			g.settle(p, set)
		})
	}

	if e.Freed && p.parked && hooks.Notice != nil {
		p.parked = false
		hooks.Notice(p.leader, g.id, p.TP)
	}
	if e.Died && hooks.Dead != nil {
		hooks.Dead()
	}
	return e.Changed
}

func (g *group) progress() share.Queue {
	set := g.settings()
	q := share.Queue{Group: g.id, Native: g.record.Native, Idle: g.idle(), Ordered: set.Ordered, Paused: set.Paused}
	for _, p := range g.sorted() {
		at := p.ProgressAt(set.Wall)
		at.Due = g.dueWork(p, set)
		at.Due.FailingMs = g.streak.failingSince(p, &at, set.Wall)
		at.Due.MayFail = g.streak.inherited >= streakJobs && p.Retries() > 0
		if set.Ordered {
			at.Split = p.split.shown(g.shard.Now())
		}
		q.Partitions = append(q.Partitions, at)
	}

	for _, name := range sortedKeys(g.record.Fresh) {
		if g.record.Fresh[name].NameOnly() {
			q.Deleted = append(q.Deleted, name)
		}
		q.Unfetched = append(q.Unfetched, g.unfetched(name, set)...)
	}
	return q
}

// unfetched is share.Queue.Unfetched for a topic that the group has begun, or for one that has taken its name.
func (g *group) unfetched(topic string, set *share.Settings) (all []share.TP) {
	id, partitions, exists := g.shard.Topic(topic)
	if !exists {
		return nil
	}

	fresh := g.fresh(share.TP{Topic: topic, ID: id}, partitions)
	for n := range partitions {
		tp := share.TP{Topic: topic, ID: id, Partition: n}
		if g.parts[tp] == nil && (set.Start == share.Earliest || !fresh.Has(n)) {
			all = append(all, tp)
		}
	}
	return all
}

func (g *group) dead() (all []DeadRecords) {
	set := g.settings()
	for _, p := range g.sorted() {
		switch records := p.Dead(); {
		case len(records) == 0:
		case set.DeadTopic == "": // the setting was removed, or the records are kept
			g.settle(p, set)
		default:
			all = append(all, DeadRecords{g.id, p.TP, p.Incarnation(), records, set.DeadTopic, set.DeadCopy})
		}
	}
	return all
}
