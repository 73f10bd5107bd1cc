package unread

import (
	"context"
	"sync"

	"sekali/group"
	"sekali/plog"
)

// A loss shows in two ways. A group stands below the start of a log, which every measurement finds. Or it leaves such
// an offset before the next measurement, because its consumer has returned or the offset has expired, which the
// coordinator reports through Left.

// exitsMax bounds the exits that wait to be settled.
const exitsMax = 1 << 17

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

	causes
)

// deletedGap returns what a group at offset has lost if the log starts at start. It is empty if only offsets without
// records are known to lie between.
func (w *Watcher) deletedGap(id string, p *partition, offset, start int64) gap {
	first, isRecord := w.node.Load().timestamps.Recall(p.place(offset))
	g := gap{group: id, in: p, from: first, to: start}
	if !isRecord && g.to-g.from == 1 {
		g.cause = maybeMarker
	}
	return g
}

// mirrored reports whether a partition is a mirror's copy. Its start and the groups' offsets arrive apart, so they
// prove nothing; the source tells the losses.
func (p *partition) mirrored() bool { return p.topic.Config.Mirror != "" }

// findLosses books the losses of groups that stand below the start of a log.
func (w *Watcher) findLosses(ctx context.Context, v *view, all []Standing) {
	var suspects []*Standing
	for i := range all {
		s := &all[i]
		if s.Offset >= s.in.Start || s.in.mirrored() {
			continue
		}
		if !w.losses.lacks(w.deletedGap(s.Group, s.in, s.Offset, s.in.Start)) {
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
	offsets := map[string]map[group.TP]group.Fetched{}
	for _, g := range w.list(ctx) {
		offsets[g.Group] = g.Offsets
	}

	for _, s := range suspects {
		tp := group.TP{Topic: s.in.topic.Name, ID: s.in.topic.ID, Partition: s.in.number}
		now := committedIn(offsets[s.Group], tp)
		stillImplied := s.Implied && now < 0 && len(offsets[s.Group]) > 0
		if stillImplied || !s.Implied && now == s.Offset {
			start, _ := v.leaderStart(s.in)
			w.losses.book(w.deletedGap(s.Group, s.in, s.Offset, min(start, s.in.Start)))
		}
	}
	w.losses.warn(warnEvery)
}

// exit says that a group has left an offset from which it may have lost records.
type exit struct {
	group  string
	tp     group.TP
	offset int64
	skipTo int64 // the offsets below it were deleted when the group passed them; -1: its offset has expired
}

// exits wait for Run.
type exits struct {
	wake chan struct{}

	mu      sync.Mutex
	waiting []exit
}

func (e *exits) add(x exit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.waiting) < exitsMax {
		e.waiting = append(e.waiting, x)
	}
}

func (e *exits) take() (all []exit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	all, e.waiting = e.waiting, nil
	return all
}

// Left takes note that a group has moved on from an offset, or that the offset has expired (group.Events.Left). It is
// called for every commit, and does not block.
func (w *Watcher) Left(id string, tp group.TP, from, to int64) {
	if from >= 0 {
		w.noteExit(id, tp, from, to)
	}

	// An expiry ends the implied offsets of the whole topic. The first commit in a partition ends the one there.
	switch {
	case to < 0:
		for in, offset := range w.implied.takeTopic(id, tp.Topic) {
			w.noteExit(id, in, offset, to)
		}
	case from < 0:
		// An implied offset has the topic's id, unless the group's other offsets were stored without one.
		for _, in := range []group.TP{w.withID(tp), tp} {
			if offset, ok := w.implied.take(id, in); ok {
				w.noteExit(id, in, offset, to)
			}
		}
	}
}

// withID returns a partition with the id of its topic, if that exists.
func (w *Watcher) withID(tp group.TP) group.TP {
	node := w.node.Load()
	if node == nil {
		return tp
	}

	if t := topicOf(node.Store.Catalog(), tp); t != nil {
		tp.ID = t.ID
	}
	return tp
}

func (w *Watcher) noteExit(id string, tp group.TP, from, to int64) {
	if to >= 0 {
		to = min(to, w.knownStart(tp))
		if to <= from {
			return
		}
	}

	w.exits.add(exit{id, tp, from, to})
	select {
	case w.exits.wake <- struct{}{}:
	default:
	}
}

// knownStart returns the start of a log as this node knows it without asking: from its own replica, or else from the
// leader's last report.
func (w *Watcher) knownStart(tp group.TP) int64 {
	node := w.node.Load()
	if node == nil {
		return 0
	}
	t := topicOf(node.Store.Catalog(), tp)
	if t == nil {
		return 0
	}

	if l := t.Partitions[tp.Partition]; l != nil {
		return plog.Tiered(l).LogStart()
	}
	return w.memos.get(partitionKey{t.ID, tp.Partition}).ends.Start
}

// settle books the losses of the exits. One whose leader does not respond waits for the next call.
func (w *Watcher) settle(ctx context.Context) {
	v := w.newView()
	var gone []Standing

	for _, x := range w.exits.take() {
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
			w.exits.add(x)
		case p.mirrored():
		case x.skipTo >= 0:
			w.losses.book(w.deletedGap(x.group, p, x.offset, min(start, x.skipTo)))
		default:
			w.losses.book(w.deletedGap(x.group, p, x.offset, start))
			gone = append(gone, Standing{Group: x.group, Offset: x.offset, in: p})
		}
	}

	// By default a stopped group's offsets expire just before its first unread record does. Its age and its lag end
	// with them, and a consumer that returns may begin at the end of the log. So what it had not read is lost now.
	w.date(ctx, gone, len(gone))
	for _, s := range gone {
		if s.Age > 0 {
			first, _ := w.node.Load().timestamps.Recall(s.in.place(max(s.Offset, s.in.Start)))
			w.losses.book(gap{s.Group, s.in, first, s.in.Stable - s.in.Dropped, expired})
		}
	}

	w.losses.warn(warnEvery)
}

// Lost returns how many offsets each group has lost, for the groups that have lost any. A loss stays in it for an hour
// after the group has left it behind.
func (w *Watcher) Lost() map[string]int64 { return w.losses.totals() }
