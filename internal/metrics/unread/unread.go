// Package unread measures what consumer groups and queues have yet to read: how much it is, how old, and how near to
// its deletion. It also tells what a group has lost, by a count and by a warning.
//
// It runs on the coordinator's node, which may have no replica of the partitions. So it takes the ends of a log from
// its leader where it must, and reads timestamps as a client (package dates).
package unread

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/group"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/node/norecords"
	"sekali/internal/node/notes"
	"sekali/meta"
	"sekali/store"
)

const (
	// lookEvery is how often the node looks for losses, whether or not anybody asks.
	lookEvery = 10 * time.Second

	// scrapeCounts is how long a scrape's measurement spares the node its own. Scrapes usually come more often.
	scrapeCounts = 2 * lookEvery

	// lastLookMax is how long a stop waits for its look.
	lastLookMax = 2 * time.Second

	// newReadsMax bounds the reads of one measurement at offsets that have moved since the one before.
	newReadsMax = 1000

	// queuesRemembered is how long the times of queues are kept. Only scrapes renew them.
	queuesRemembered = 10 * time.Minute
)

// Node is what a Watcher needs of its open node.
type Node struct {
	Groups   func(done func([]group.Summary)) // lists the groups that the node coordinates
	Describe func(id string, done func(group.Info, *kerr.Error))
	Held     func(group string) []string // the topics in which retention waits for a group
	Store    *store.Store
	Meta     meta.MetadataStore
	Leaders  func() Leaders // returns new ones for each measurement
	Client   front.Caller   // with the node's own rights

	NoRecords *norecords.Table
}

// attached is a Node with the readers that need it.
type attached struct {
	Node
	timestamps, dueTimes *dates.Reader
	tails                tails
	notes                notes.Store
}

// Watcher serves the groups and queues of one node. Any goroutine may call it.
type Watcher struct {
	clk     clock.Clock
	node    atomic.Pointer[attached] // nil before Attach
	memos   memos
	exits   exits
	commits exits // since the last look, in partitions of which this node has no replica
	wake    chan struct{}
	last    chan chan struct{} // asks Run for a look, and is closed after it
	implied implied
	losses  ledger

	spared atomic.Int64 // the monotonic time until which a look measures nothing
}

// New returns a Watcher that only takes note of Left until Attach.
func New(clk clock.Clock, log *slog.Logger) *Watcher {
	return &Watcher{
		clk:     clk,
		memos:   memos{of: map[partitionKey]memo{}},
		last:    make(chan chan struct{}),
		wake:    make(chan struct{}, 1),
		implied: implied{offsets: map[string]impliedOffsets{}, unstored: map[string]bool{}},
		losses:  ledger{clk: clk, log: log, groups: map[string]*account{}},
	}
}

// Attach is called once, before Run.
func (w *Watcher) Attach(n Node) {
	stored := notes.Store{Meta: store.TierMeta{MetadataStore: n.Meta, Store: n.Store}, Clock: w.clk}
	w.implied.see(stored.State())

	w.node.Store(&attached{
		Node:       n,
		timestamps: dates.New(n.Client, w.clk),
		dueTimes:   dates.NewDue(n.Client, w.clk, w.dueOf),
		notes:      stored,
	})
}

// Backlog is what a reader has yet to read in a partition, or in several.
type Backlog struct {
	Lag  int64
	Age  time.Duration // of the oldest record; 0: there is none
	Used float64       // the part of retention.ms or of retention.bytes that it has used up, whichever is larger
}

// Add takes in the backlog of another partition.
func (b *Backlog) Add(o Backlog) {
	b.Lag += o.Lag
	b.Age = max(b.Age, o.Age)
	b.Used = max(b.Used, o.Used)
}

// Standing is a group's offset in a partition, and what follows it.
type Standing struct {
	Backlog
	Group   string
	Offset  int64
	Lost    int64 // its part of Watcher.Lost
	Implied bool  // the group has committed nothing here, so Lag is 0

	in *partition
}

// TP names the partition.
func (s *Standing) TP() store.TP {
	return store.TP{Topic: s.in.topic.Name, Partition: s.in.number}
}

// TopicID identifies the partition's topic.
func (s *Standing) TopicID() [16]byte { return s.in.topic.ID }

// Measure returns a Standing for each committed or implied offset of the groups, except in partitions whose ends are
// not known. It waits for the leaders on other nodes, and then at most dates.Wait for reads. The age of a record that
// it could not read counts from when this node first found it unread.
func (w *Watcher) Measure(ctx context.Context, groups []group.Summary) []Standing {
	if w.node.Load() == nil {
		return nil
	}
	return w.measure(ctx, w.newView(), groups, newReadsMax)
}

// MeasureAll is Measure for all groups that the node coordinates. It first finds their implied offsets.
func (w *Watcher) MeasureAll(ctx context.Context, groups []group.Summary) []Standing {
	if w.node.Load() == nil {
		return nil
	}

	v := w.newView()
	w.settleCommits(v)
	if w.imply(ctx, v, groups, scrapeSearches) {
		w.spared.Store(int64(w.clk.Mono() + scrapeCounts))
	}
	return w.measure(ctx, v, groups, newReadsMax)
}

func (w *Watcher) measure(ctx context.Context, v *view, groups []group.Summary, newReads int) []Standing {
	offsets := 0
	for i := range groups {
		offsets += len(groups[i].Offsets)
	}

	all := make([]Standing, 0, offsets)
	for i := range groups {
		for tp, at := range groups[i].Offsets {
			if p := v.partition(tp); p != nil && at.Offset.Offset >= 0 {
				all = append(all, Standing{Group: groups[i].Group, Offset: at.Offset.Offset, in: p})
			}
		}

		for tp, at := range w.implied.of(groups[i].Group) {
			if p := v.partition(tp); p != nil && committedIn(groups[i].Offsets, tp) < 0 {
				all = append(all, Standing{Group: groups[i].Group, Offset: at.offset, Implied: true, in: p})
			}
		}
	}

	w.findLosses(ctx, v, all)
	w.losses.fill(all)
	w.date(ctx, all, newReads)
	return all
}

// date fills in the backlogs.
func (w *Watcher) date(ctx context.Context, all []Standing, newReads int) {
	asks := make([]dates.Ask, len(all))
	for i := range all {
		asks[i] = all[i].in.ask(all[i].Offset)
	}
	w.node.Load().timestamps.Date(ctx, asks, newReads)

	wall := w.clk.Wall()
	for i := range all {
		s, a := &all[i], &asks[i]
		if !s.in.stale && !s.Implied {
			s.Lag = max(s.in.Stable-s.in.Dropped-a.Offset, 0)
		}

		since := a.SeenMs
		if a.Ms > 0 {
			since = min(a.Ms, since)
		}
		if since > 0 {
			s.Age = ageAt(wall, since)
			s.Used = s.in.used(a.Offset, s.Age)
		}
	}
}

// ageAt is never 0, which stands for no record.
func ageAt(wall, since int64) time.Duration { return clock.Millis(max(wall-since, 1)) }

// Run looks for losses until stop is closed.
func (w *Watcher) Run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		<-stop
		cancel()
	}()

	due := make(chan struct{}, 1)
	timer := w.clk.AfterFunc(lookEvery, func() { due <- struct{}{} })
	defer timer.Stop()

	// After each settlement it rests for a second, since commits would set the pace otherwise.
	wake, rested := w.wake, make(chan struct{}, 1)
	for ctx.Err() == nil {
		select {
		case <-due:
			w.look(ctx)
			timer.Reset(lookEvery)
		case <-wake:
			w.settle(ctx)
			wake = nil
			w.clk.AfterFunc(time.Second, func() { rested <- struct{}{} })
		case <-rested:
			wake = w.wake
		case done := <-w.last:
			w.spared.Store(0)
			w.look(ctx)
			close(done)
		case <-stop:
		}
	}

	w.settle(ctx)
	w.doubtExits()
	w.losses.warn(0)
}

// Finish has Run take a last look, while the node still coordinates its groups. Records may expire before the next
// start, and a brief run has no other look. Under a simulated clock it does nothing, since nobody would advance that to
// the limit.
func (w *Watcher) Finish(ctx context.Context) {
	if clock.Simulated(w.clk) {
		return
	}

	ctx, cancel := clock.WithTimeout(ctx, w.clk, lastLookMax)
	defer cancel()

	done := make(chan struct{})
	select {
	case w.last <- done:
	case <-ctx.Done():
	}

	select {
	case <-done:
	case <-ctx.Done():
	}
}

// look measures all groups, but reads only at offsets that stand still. That is what tells, once the offsets behind
// one are deleted, whether they had records.
func (w *Watcher) look(ctx context.Context) {
	node := w.node.Load()
	if w.clk.Mono() >= time.Duration(w.spared.Load()) {
		groups, v := w.list(ctx), w.newView()
		if ctx.Err() != nil { // the list may be empty for that reason
			return
		}

		w.settleCommits(v)
		w.imply(ctx, v, groups, lookSearches)
		w.storeImplied(ctx) // before the reads, for which a stop may not wait
		w.measure(ctx, v, groups, 0)
	}
	w.settle(ctx)

	w.losses.expire()
	node.NoRecords.Prune(ctx)
	w.memos.prune(node.Store.Catalog())
	node.timestamps.Forget(scrapeCounts + lookEvery)
	node.dueTimes.Forget(queuesRemembered)
}

// list returns the groups, or none if ctx ends first.
func (w *Watcher) list(ctx context.Context) []group.Summary {
	listed := make(chan []group.Summary, 1)
	w.node.Load().Groups(func(all []group.Summary) { listed <- all })

	select {
	case all := <-listed:
		return all
	case <-ctx.Done():
		return nil
	}
}
