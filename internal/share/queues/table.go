package queues

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/base/actor"
	"sekali/internal/share"
)

// Record is one record of the journal. A nil Value is a tombstone.
type Record struct{ Key, Value []byte }

// Respond ends a request by running send, unless the shard has rejected it. With confirm, the shard first proves that
// it is still the coordinator (R12).
type Respond func(confirm bool, send func())

// Shard is what a Table needs of the shard that it runs on. Callbacks run on the shard.
type Shard interface {
	Now() time.Duration // monotonic
	Wall() int64        // milliseconds
	// Single reports whether the node is no member of a cluster.
	Single() bool
	Random() uint64
	Timers() *actor.Timers
	Topic(name string) (id [16]byte, partitions int32, ok bool)
	// Serves reports whether a group belongs to this shard.
	Serves(group string) bool
	// Taken reports whether a group of another type has this id.
	Taken(group string) bool
	// Admit reports whether the node's groups may take so many more bytes. Hold counts them.
	Admit(bytes int) bool
	Hold(bytes int)
	// Tight reports whether they take more than three quarters of what they may.
	Tight() bool
	// BytesMax is what they may take; 0: any amount.
	BytesMax() int64
	// Accept opens a request. The shard calls reject if it gives up on the request before the response.
	Accept(reject func(*kerr.Error)) Respond
	// Write appends records in their order. done runs later; after an error any prefix of them may be committed.
	Write(recs []Record, done func(*kerr.Error))
	// Aside runs slow beside the shard.
	Aside(slow func() error, done func(error))
}

// What things take in memory, about.
const (
	groupCost  = 1024
	memberCost = 512
	itemCost   = 128 // a subscribed topic or a claim
)

// Table has the share groups of one shard, which alone may use it.
type Table struct {
	service *Service
	shard   Shard
	groups  map[string]*group
	claims  map[int64][]*claim       // open ones, by producer id
	warned  map[string]time.Duration // when each warning was last logged
	unused  *group                   // the latest deleted one that had finished no record, with only its id and Fresh

	verifier verifier
	late     lateWorkers
}

// NewTable returns an empty Table. The shard replays its journal through Logged and Decide, and then calls Restore.
func (s *Service) NewTable(shard Shard) *Table {
	return &Table{
		service: s, shard: shard, groups: map[string]*group{}, claims: map[int64][]*claim{},
		warned: map[string]time.Duration{},
	}
}

// Restore makes the groups of the live records, and stages the claims that are still open (Q5). It may block.
func (t *Table) Restore(live *share.Replay) error {
	stored, spared := live.Groups(), t.spared()
	if len(stored)+len(spared)+len(t.claims) == 0 {
		return nil
	}
	if err := t.service.useFeature(); err != nil {
		return err
	}

	for _, s := range stored {
		g := t.add(s.ID, s.Group)
		g.pending.record = g.pending.record || g.pending.spare || s.Incomplete
		g.pending.spent = s.Spent
		g.streak.loadedMs = t.shard.Wall()
		for tp, p := range s.Partitions {
			g.parts[tp] = t.newPartition(p)
			g.streak.inherited += p.Retries()
		}
		for _, tp := range s.Ticketed {
			g.ticketed[tp] = true
			if g.parts[tp] == nil { // an earlier release has deleted only the state
				g.pending.touch(tp)
			}
		}

		if g.extended() {
			if err := t.service.useDelays(); err != nil {
				return err
			}
		}

		for _, key := range s.Pages {
			if g.page(key) == nil { // a write has ended half way
				g.touchPages(key.TP, []int64{key.Serial})
			}
		}

		for _, tp := range s.Lost {
			g.pending.touch(tp)
			g.pending.record = true
			t.service.cfg.Logger.Warn("a share group has lost a list of delayed records, and delivers their partition "+
				"from the beginning, finished records too", "group", g.id, "topic", tp.Topic, "partition", tp.Partition)
		}
	}

	// A group that has only its spare record, or only an open claim, has lost its other records. It is made again.
	for _, id := range spared {
		if !t.Has(id) {
			t.create(id)
		}
	}

	for _, pid := range slices.Sorted(maps.Keys(t.claims)) {
		for _, c := range t.claims[pid] {
			g := t.groups[c.key.Group]
			if g == nil {
				g = t.create(c.key.Group)
			}
			g.stage(c)
		}
	}

	// The locks begin anew. A cluster stores no ends for them, since its next coordinator has another clock.
	for _, id := range sortedKeys(t.groups) {
		g := t.groups[id]
		set := g.settings()
		if g.record.Joined {
			g.rejoinBy = t.shard.Now() + 2*set.Heartbeat
		}

		for _, p := range g.sorted() {
			p.Relock(t.shard.Now() + set.Lock)
			if t.shard.Single() {
				p.Resume(t.shard.Now(), set)
			}
			g.settle(p, set)
		}
		g.writeSoon()
	}
	return nil
}

// Has reports whether a share group has this id.
func (t *Table) Has(id string) bool { return t.groups[id] != nil }

// IDs lists the groups.
func (t *Table) IDs() []string { return sortedKeys(t.groups) }

// Info describes a group that the table has.
func (t *Table) Info(id string) Info { return t.groups[id].info() }

func (t *Table) hooks() *Hooks { return t.service.hooks.Load() }

// warn logs what a client can cause at any rate, at most once a minute.
func (t *Table) warn(message string, args ...any) {
	if at, ok := t.warned[message]; !ok || t.shard.Now()-at >= time.Minute {
		t.warned[message] = t.shard.Now()
		t.service.cfg.Logger.Warn(message, args...)
	}
}

// newIncarnation is random, so that it is new also after a deletion or a restored backup.
func (t *Table) newIncarnation() int64 { return int64(t.shard.Random()>>1) | 1 }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
