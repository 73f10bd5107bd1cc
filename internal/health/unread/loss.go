package unread

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/node/norecords"
	"sekali/internal/storage/plog"
)

// A loss shows in two ways. A group stands below the start of a log, which every measurement finds. Or it leaves such
// an offset before the next measurement, because its consumer has returned or the offset has expired, which the
// coordinator reports through Left.

// movesMax bounds the moves that wait to be checked.
const movesMax = 1 << 17

// gap is the offsets [from, to) that a group has lost.
type gap struct {
	group    string
	in       *partition
	from, to int64
	cause    cause
}

type cause int

const (
	deleted cause = iota
	expired       // the records exist, but the group's offset does not

	// maybeMarker is one deleted offset that this node has never read, as after a restart. Many consumers stop just
	// before the marker of the last transaction, so to count it would raise an alarm for every quiet topic.
	maybeMarker

	unchecked // the node stops before it has read the offsets, or has heard from their leader
	leftTopic // the group seems to read the topic no more, which a dead worker can also look like
	noCommit  // the group has never committed, so its members may have finished the records
)

// isUnproven reports whether a gap is only warned of, and not counted.
func (c cause) isUnproven() bool { return c != deleted && c != expired }

// as returns the gap as it counts, given whether the group still reads the topic, and whether it has never committed.
func (g gap) as(reads, uncommitted bool) gap {
	switch {
	case !reads:
		g.cause = leftTopic
	case uncommitted:
		g.cause = noCommit
	}
	return g
}

// deletedGap returns what a group at offset has lost if the log starts at start. It is empty if only offsets without
// records are known to lie between.
func (w *Watcher) deletedGap(id string, p *partition, offset, start int64) gap {
	node := w.node.Load()
	first, isRecord := node.timestamps.Recall(p.place(offset))
	if past := node.NoRecords.Pass(p.topic.ID, p.number, first); past > first {
		first, isRecord = node.timestamps.Recall(p.place(past))
	}

	g := gap{group: id, in: p, from: first, to: start}
	if !isRecord && g.to-g.from == 1 {
		g.cause = maybeMarker
	}
	return g
}

// mirrored reports whether a partition is a mirror's copy. Its start and the groups' offsets arrive apart, so they
// prove nothing; the source tells the losses.
func (p *partition) mirrored() bool { return p.topic.Config.Mirror != "" }

// findLosses counts the losses of groups that stand below the start of a log.
func (w *Watcher) findLosses(ctx context.Context, v *view, all []GroupBacklog) {
	var suspects []*GroupBacklog
	for i := range all {
		s := &all[i]
		if s.Offset >= s.in.Start || s.in.mirrored() {
			continue
		}

		// The leader has stored that span already, unless it could not read it or runs an older release.
		g := w.deletedGap(s.Group, s.in, s.Offset, s.in.Start)
		span := norecords.Span{From: s.Offset, To: s.in.Start}
		if g.from >= g.to && w.node.Load().NoRecords.Note(s.in.topic.ID, s.in.number, span) {
			w.wakeUp()
		}
		if !w.losses.lacks(g.as(s.read, s.uncommitted)) {
			continue
		}
		if start, ok := v.leaderStart(s.in); ok && start > s.Offset {
			suspects = append(suspects, s)
		}
	}
	if len(suspects) == 0 {
		return
	}

	// The offsets were listed before the starts were. A program that commits and then deletes what it has read, as
	// Kafka Streams does, may have done both in between. So only an offset counts that is still there afterwards.
	readers := map[string]*reader{}
	for _, g := range w.list(ctx) {
		readers[g.Group] = w.readerOf(&g)
	}

	for _, s := range suspects {
		r := readers[s.Group]
		if r == nil {
			continue
		}

		now := committedIn(r.Offsets, group.TP{Topic: s.in.topic.Name, ID: s.in.topic.ID, Partition: s.in.number})
		if s.Implied && now < 0 || !s.Implied && now == s.Offset {
			start, _ := v.leaderStart(s.in)
			g := w.deletedGap(s.Group, s.in, s.Offset, min(start, s.in.Start))
			w.losses.add(g.as(r.reads(s.in.topic.Name), s.uncommitted))
		}
	}
	w.warnings.write(false)
}

// offsetMove says that a group has left an offset from which it may have lost records.
type offsetMove struct {
	group  string
	tp     group.TP
	offset int64
	skipTo int64 // the offsets below it were deleted when the group passed them; -1: its offset has expired
	next   int64 // the offset that it has committed

	at  time.Duration // monotonic; of a commit in Watcher.commits, whose skipTo is its new offset
	end int64         // after an expiry, where the records of the log ended; 0: not known yet

	topicLeft bool // groupState.hasLeft at an expiry, which ends that state too
}

// pendingMoves wait to be checked.
type pendingMoves struct {
	mu      sync.Mutex
	waiting []offsetMove
}

func (e *pendingMoves) add(x offsetMove) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.waiting) < movesMax {
		e.waiting = append(e.waiting, x)
	}
}

func (e *pendingMoves) take() (all []offsetMove) {
	e.mu.Lock()
	defer e.mu.Unlock()
	all, e.waiting = e.waiting, nil
	return all
}

// Left is told that a group has moved on from an offset, or that the offset has expired (group.Events.Left). It is
// called for every commit, and does not block.
func (w *Watcher) Left(id string, tp group.TP, from, to int64) {
	if from >= 0 {
		w.addMove(id, tp, from, to)
	}

	// Without a replica, addMove has put a later commit among those that the next poll checks.
	if _, end, current := w.knownEnds(tp); to > end && (current || from < 0) {
		w.commits.add(offsetMove{group: id, tp: tp, offset: to, next: to})
		w.overshot.Store(true)
		w.wakeUp()
	}

	if from >= 0 && to >= 0 {
		return
	}

	var ended impliedOffsets
	w.states.update(id, func(state *groupState) { ended = state.implied.take(tp, to < 0) })
	for in, at := range ended {
		w.addMove(id, in, at.offset, to)
	}
}

func (w *Watcher) addMove(id string, tp group.TP, from, to int64) {
	x := offsetMove{group: id, tp: tp, offset: from, skipTo: to, next: to, at: w.clk.Mono()}
	if to >= 0 {
		start, _, current := w.knownEnds(tp)
		if !current && from < to {
			w.commits.add(x)
		}

		x.skipTo = min(to, start)
		if x.skipTo <= from {
			return
		}
	} else {
		w.states.update(id, func(state *groupState) { x.topicLeft = state.hasLeft(tp.Topic) })
	}

	w.moves.add(x)
	w.wakeUp()
}

// wakeUp has Run check the moves and store what has changed.
func (w *Watcher) wakeUp() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// knownEnds returns the start and the end of a log as this node knows them without asking: from its own replica, or
// else from the leader's last report, which may not be current.
func (w *Watcher) knownEnds(tp group.TP) (start, end int64, current bool) {
	node := w.node.Load()
	if node == nil {
		return 0, math.MaxInt64, true
	}
	t := topicOf(node.Store.Catalog(), tp)
	if t == nil {
		return 0, math.MaxInt64, true
	}

	if l := t.Partitions[tp.Partition]; l != nil {
		return plog.Tiered(l).LogStart(), l.Offsets().End, true
	}
	last := w.logs.get(partitionKey{t.ID, tp.Partition}).ends
	return last.Start, last.High, false
}

// checkMoves counts the losses of the moves. One whose leader does not respond waits for the next call.
func (w *Watcher) checkMoves(ctx context.Context) {
	v := w.newView()
	var expiries []offsetMove

	for _, x := range w.moves.take() {
		if topicOf(v.catalog, x.tp) == nil {
			continue
		}

		p := v.partition(x.tp)
		start, ok := int64(0), false
		if p != nil {
			start, ok = v.leaderStart(p)
		}

		switch {
		case !ok:
			w.moves.add(x)
		case p.mirrored():
		case x.skipTo >= 0:
			w.losses.addCommit(w.deletedGap(x.group, p, x.offset, min(start, x.skipTo)), x.next)
		case !x.topicLeft || w.readerOf(&group.Summary{Info: group.Info{Group: x.group}}).mayReturnTo(x.tp.Topic):
			x.end = cmp.Or(x.end, p.Stable-p.Dropped)
			w.losses.add(w.deletedGap(x.group, p, x.offset, min(start, x.end)))
			expiries = append(expiries, x)
		}
	}

	w.checkExpiries(ctx, v, expiries)
	w.warnings.write(false)
	w.node.Load().NoRecords.Store()
}

// checkExpiries counts the records that groups had not read when their offsets expired, by a client's own retention.
// The age and the lag end with the offsets, and a consumer that returns may begin at the end of the log, so they are
// lost now.
//
// Only a record that was read proves a loss, since a marker may lie there instead. Until then an expiry waits.
func (w *Watcher) checkExpiries(ctx context.Context, v *view, expiries []offsetMove) {
	asks := make([]dates.Ask, len(expiries))
	for i, x := range expiries {
		asks[i] = v.partition(x.tp).ask(x.offset)
	}

	timestamps := w.node.Load().timestamps
	timestamps.Date(ctx, asks, len(asks))

	for i, x := range expiries {
		first, isRecord := timestamps.Recall(asks[i].Place)
		switch {
		case first >= x.end:
		case isRecord:
			w.losses.add(gap{x.group, v.partition(x.tp), first, x.end, expired})
		default:
			w.moves.add(x)
		}
	}
}

// warnOfUnchecked warns of the moves that still wait at a stop, since no later run knows of them. If the end of a log
// is not known, the gap is only the offset that the group has left.
func (w *Watcher) warnOfUnchecked() {
	catalog := w.node.Load().Store.Catalog()

	for _, x := range w.moves.take() {
		p := &partition{topic: topicOf(catalog, x.tp), number: x.tp.Partition}
		if p.topic != nil && !p.mirrored() {
			w.losses.add(gap{x.group, p, x.offset, max(x.end, x.skipTo, x.offset+1), unchecked})
		}
	}
}
