package unread

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/health/duecount"
	"sekali/internal/node/norecords"
	"sekali/internal/node/notes"
	"sekali/internal/share"
	"sekali/internal/share/grouphold"
	"sekali/internal/share/queues"
	"sekali/internal/storage/store"
	"sekali/meta"
)

const (
	// pollEvery is how often the node measures its groups, whether or not anybody asks.
	pollEvery = 10 * time.Second

	// lastPollMax is how long a stop waits for its poll.
	lastPollMax = 2 * time.Second

	// newReadsMax bounds the reads of one measurement at offsets that have moved since the one before.
	newReadsMax = 1000
)

// Node is what a Watcher needs of its open node.
type Node struct {
	Groups   func(done func([]group.Summary)) // lists the groups that the node coordinates
	Describe func(id string, done func(group.Info, *kerr.Error))
	Hold     func(group string) grouphold.Hold
	Store    *store.Store
	Meta     meta.MetadataStore
	Leaders  func() Leaders // returns new ones for each measurement
	Client   front.Caller   // with the node's own rights

	Queues        func(done func([]share.Queue)) // that the node coordinates
	DescribeQueue func(id string, done func(queues.Info, *kerr.Error))

	IsCurrent func() bool // the node has caught up with the metadata

	NoRecords    *norecords.Table
	Transactions func(context.Context) *diagnosis.Transactions // asks all nodes
}

// attached is a Node with the readers that need it.
type attached struct {
	Node
	timestamps, blocked, dueTimes *dates.Reader
	dueCounts                     *duecount.Counter
	metadata                      notes.Store
}

// Watcher serves the groups and queues of one node. Any goroutine may call it.
type Watcher struct {
	clk      clock.Clock
	node     atomic.Pointer[attached] // nil before Attach
	logs     logHistories
	moves    pendingMoves
	commits  pendingMoves // since the last poll, in partitions of which this node has no replica
	overshot atomic.Bool  // commits has one that lies beyond the end, as far as this node knows
	wake     chan struct{}
	last     chan chan struct{} // asks Run for a poll, and is closed after it
	states   groupStates
	losses   lossCounts
	warnings *warnings

	workers     workerHistories
	standstills standstills
}

// New returns a Watcher that only collects the calls of Left until Attach.
func New(clk clock.Clock, log *slog.Logger) *Watcher {
	warned := &warnings{clk: clk, log: log, pending: map[warningKey]pendingWarning{}}
	return &Watcher{
		clk:      clk,
		logs:     logHistories{of: map[partitionKey]logHistory{}},
		last:     make(chan chan struct{}),
		wake:     make(chan struct{}, 1),
		states:   groupStates{byID: map[string]groupState{}},
		losses:   lossCounts{clk: clk, warnings: warned, of: map[lossKey]lossCount{}},
		warnings: warned,

		standstills: standstills{of: map[string]standing{}},
	}
}

// Attach is called once, before Run.
func (w *Watcher) Attach(n Node) {
	stored := notes.Store{Meta: store.TierMeta{MetadataStore: n.Meta, Store: n.Store}, Clock: w.clk}
	w.states.see(stored.State())
	w.logs.follow(&n, w.clk)

	w.node.Store(&attached{
		Node:       n,
		timestamps: dates.New(n.Client, w.clk),
		blocked:    dates.NewBlocked(n.Client, w.clk),
		dueTimes:   dates.NewDue(n.Client, w.clk, w.dueOf),
		dueCounts:  duecount.New(n.Client, w.clk, w.dueOf),
		metadata:   stored,
	})
}

// Run polls until stop is closed.
func (w *Watcher) Run(stop <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		<-stop
		cancel()
	}()

	due := make(chan struct{}, 1)
	timer := w.clk.AfterFunc(pollEvery, func() { due <- struct{}{} })
	defer timer.Stop()

	w.newView().sampleAll()

	// After each wake-up it rests for a second, since commits would set the pace otherwise.
	wake, rested := w.wake, make(chan struct{}, 1)
	for ctx.Err() == nil {
		select {
		case <-due:
			w.poll(ctx)
			timer.Reset(pollEvery)
		case <-wake:
			if w.overshot.Swap(false) {
				w.checkCommits(w.newView())
			}
			w.checkMoves(ctx)
			w.storeStates(ctx)
			wake = nil
			w.clk.AfterFunc(time.Second, func() { rested <- struct{}{} })
		case <-rested:
			wake = w.wake
		case done := <-w.last:
			w.poll(ctx)
			close(done)
		case <-ctx.Done():
		}
	}

	w.checkMoves(ctx)
	w.warnOfUnchecked()
	w.warnings.write(true)
}

// Finish has Run take a last poll, while the node still coordinates its groups. Records may expire before the next
// start, and a brief run has no other poll. Under a simulated clock it does nothing, since nobody would advance that to
// the limit.
func (w *Watcher) Finish(ctx context.Context) {
	if clock.Simulated(w.clk) {
		return
	}

	ctx, cancel := clock.WithTimeout(ctx, w.clk, lastPollMax)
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

// poll measures all groups and queues, but reads only at offsets that stand still. That is what tells, once the offsets
// behind one are deleted, whether they had records.
func (w *Watcher) poll(ctx context.Context) {
	node := w.node.Load()
	groups, v := w.list(ctx), w.newView()
	if ctx.Err() != nil { // the list may be empty for that reason
		return
	}

	w.checkCommits(v)
	w.renewStates(ctx, v, groups, timedSearches)
	w.storeStates(ctx) // before the reads, for which a stop may not wait
	all := w.measure(ctx, v, groups, 0)
	w.checkMoves(ctx)

	listed := await(ctx, node.Queues)
	measured := w.measureQueues(w.newView(), listed)
	measured.date(ctx, 0)
	w.diagnoseAll(ctx, groups, all, measured.Parts)
	if ctx.Err() == nil {
		v.sampleAll()
	}

	ids := make(map[string]bool, len(groups))
	for i := range groups {
		ids[groups[i].Group] = true
	}
	for _, q := range listed {
		ids[q.Group] = true
	}
	w.workers.keepOnly(ids)
	w.standstills.keepOnly(ids)

	w.losses.expire()
	node.NoRecords.Prune(ctx)
	node.timestamps.Forget(3 * pollEvery)
	node.blocked.Forget(3 * pollEvery)
	node.dueTimes.Forget(3 * pollEvery)
	node.dueCounts.Forget()
}

// list returns the groups, or none if ctx ends first.
func (w *Watcher) list(ctx context.Context) []group.Summary { return await(ctx, w.node.Load().Groups) }

// await returns what a coordinator lists, or nothing if ctx ends first.
func await[T any](ctx context.Context, list func(done func([]T))) []T {
	listed := make(chan []T, 1)
	list(func(all []T) { listed <- all })

	select {
	case all := <-listed:
		return all
	case <-ctx.Done():
		return nil
	}
}
