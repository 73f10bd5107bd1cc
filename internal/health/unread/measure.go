package unread

import (
	"cmp"
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front/dates"
	"sekali/internal/group"
	"sekali/internal/health/diagnosis"
	"sekali/internal/storage/store"
)

// deepSearchesMax bounds the partitions in which one measurement reads at once through a transaction that it has not
// met before. With more, it would read much of a busy node's traffic again.
const deepSearchesMax = 64

// Backlog is what a reader has yet to read in a partition, or in several.
type Backlog struct {
	Lag  int64
	Age  time.Duration // for how long the first record has waited; 0: none is known to wait
	Used float64       // the part of its topic's retention that this record has used up
}

// Add takes in the backlog of another partition.
func (b *Backlog) Add(o Backlog) {
	b.Lag += o.Lag
	b.Age = max(b.Age, o.Age)
	b.Used = max(b.Used, o.Used)
}

// GroupBacklog is a group's offset in a partition, and what follows it. A queue has the first offset that it has not
// read.
type GroupBacklog struct {
	Backlog
	Group       string
	Queue       bool
	Offset      int64
	Lost        int64 // its part of Watcher.Lost
	Implied     bool  // the group has committed nothing here
	Unknown     bool  // records may wait although Age is 0
	MayHaveLost bool  // records were deleted that the group may not have finished, and Lost does not count them
	ClearTo     int64 // no record waits below this end of the log; 0 if one does, or may
	Beyond      bool  // the offset lies beyond the end of the log, so it is Unknown what the group has read
	Abandoned   bool  // the group has been away from the topic for so long that it must alarm nobody

	Diagnosis *diagnosis.Diagnosis // the latest, if the group stands still in this partition
	Concern   diagnosis.Concern

	in      *partition
	done    int64 // changes whenever the group finishes a record here
	summary int   // the group's place in the measurement's list
	read    bool  // the group still reads the topic; otherwise it has only a lag there

	first   int64         // the offset of the first record that waits
	waited  time.Duration // by that record, also if uncommitted
	used    float64       // likewise
	blocked bool          // it lies behind an open transaction

	locked, failing, mayFail, jammed bool  // as in diagnosis.Stall
	unfinished                       int64 // the first such offset of a queue

	uncommitted bool // the group has never committed anything, so its members may have finished every record
	unplaced    bool // records lie below an implied offset, and the group may or may not have begun after them
	atRisk      bool // it has no offset, and a consumer's own setting decides where it begins
}

// TP names the partition.
func (b *GroupBacklog) TP() store.TP {
	return store.TP{Topic: b.in.topic.Name, Partition: b.in.number}
}

// TopicID identifies the partition's topic.
func (b *GroupBacklog) TopicID() [16]byte { return b.in.topic.ID }

// Alarming is the Backlog for alerts. A worker that fails at its very first record looks like a subscriber that never
// commits, so there it has the age that the record has if it waits.
func (b *GroupBacklog) Alarming() Backlog { return Backlog{Lag: b.Lag, Age: b.waited, Used: b.used} }

// Measure returns a GroupBacklog for each partition in which the groups have an offset or need one, group by group. It
// waits for the leaders on other nodes, and then at most dates.Wait for reads. A partition whose search goes on is
// Unknown. A read that fails would stop a consumer too, so its offset counts as a record that waits since this node
// first found it unread.
func (w *Watcher) Measure(ctx context.Context, groups []group.Summary) []GroupBacklog {
	if w.node.Load() == nil {
		return nil
	}
	return w.measure(ctx, w.newView(), groups, newReadsMax)
}

// MeasureAll is Measure for all groups that the node coordinates, and counts as a poll.
func (w *Watcher) MeasureAll(ctx context.Context, groups []group.Summary) []GroupBacklog {
	if w.node.Load() == nil {
		return nil
	}

	v := w.newView()
	w.checkCommits(v)
	w.renewStates(ctx, v, groups, scrapeSearches)
	return w.measure(ctx, v, groups, newReadsMax)
}

func (w *Watcher) measure(ctx context.Context, v *view, groups []group.Summary, newReads int) (all []GroupBacklog) {
	ends := make([]int, len(groups))
	for i := range groups {
		all = w.readerOf(&groups[i]).appendPlaces(all, v, i)
		ends[i] = len(all)
	}

	w.findLosses(ctx, v, all)
	w.losses.fill(all)

	ctx, cancel := clock.WithTimeout(ctx, w.clk, dates.Wait)
	defer cancel()
	w.dateBlocked(ctx, w.date(ctx, all, newReads), newReads)

	for i := range all {
		if b := &all[i]; !b.Unknown && b.waited == 0 && b.Lag == 0 {
			b.ClearTo = b.in.High
		}
	}

	begin := 0
	for i, end := range ends {
		w.standstills.follow(groups[i].Group, all[begin:end], v.began)
		w.judge(all[begin:end], false)
		begin = end
	}
	return all
}

// appendPlaces adds where the group stands in each of its partitions.
func (r *reader) appendPlaces(all []GroupBacklog, v *view, summary int) []GroupBacklog {
	nowMs := v.w.clk.Wall()
	add := func(p *partition, offset int64) *GroupBacklog {
		read := r.reads(p.topic.Name)
		all = append(all, GroupBacklog{
			Group: r.Group, Offset: offset, Unknown: read && (p.stale || p.behind), in: p, summary: summary, read: read,
			Abandoned: r.hasAbandoned(p.topic.Name, nowMs), done: offset,
		})
		return &all[len(all)-1]
	}
	addImplied := func(p *partition, at impliedOffset) {
		begin := r.begin(p)
		if begin >= 0 {
			at.offset = min(at.offset, begin)
		}

		b := add(p, at.offset)
		b.Implied, b.uncommitted = true, r.neverCommits(at.basis)
		b.atRisk = begin < 0 || at.offset < begin && begin > p.Start
		b.unplaced = b.read && at.offset > p.Start && begin < 0
		b.MayHaveLost = b.uncommitted && at.offset < p.Start
		b.Unknown = b.Unknown || b.unplaced || b.MayHaveLost
	}

	for tp, at := range r.Offsets {
		if p := v.partitionOrBlank(tp); p != nil && at.Offset.Offset >= 0 {
			b := add(p, at.Offset.Offset)
			b.Beyond = p.endsBefore(b.Offset)
			b.Unknown = b.Unknown || b.Beyond
		}
	}
	for tp, at := range r.implied {
		if p := v.partitionOrBlank(tp); p != nil && committedIn(r.Offsets, tp) < 0 {
			addImplied(p, at)
		}
	}

	// Until a poll has found an implied offset, only the end of the log is certain.
	for tp, why := range r.withoutOffset(v.catalog) {
		if _, found := r.implied[tp]; !found && len(all) < 2*impliedMax {
			p := v.partitionOrBlank(tp)
			addImplied(p, impliedOffset{p.High, why})
		}
	}
	return all
}

// date fills in the backlogs below the last stable offsets. It returns those that have none there, but may have one
// behind an open transaction.
func (w *Watcher) date(ctx context.Context, all []GroupBacklog, newReads int) (rest []*GroupBacklog) {
	asks := make([]dates.Ask, len(all))
	for i := range all {
		asks[i] = all[i].in.ask(all[i].Offset)
	}
	timestamps := w.node.Load().timestamps
	timestamps.Date(ctx, asks, newReads)

	for i := range all {
		b, a := &all[i], &asks[i]
		switch {
		case !b.read: // a dead worker can look like this too, so the lag stays
			if a.SeenMs > 0 && !b.Implied && !b.in.stale {
				b.Lag = max(b.in.Stable-b.in.Dropped-a.Offset, 0)
			}
		case a.Searching:
			b.Unknown = true
		case a.SeenMs > 0:
			first, _ := timestamps.Recall(a.Place) // the offset itself may be a marker that came long before
			b.waitsFrom(w.clk, first, a, b.in.Stable-b.in.Dropped)
		case max(a.Offset, b.in.Stable) < b.in.High:
			rest = append(rest, b)
		}
	}
	return rest
}

// dateBlocked fills in the backlogs behind open transactions.
func (w *Watcher) dateBlocked(ctx context.Context, all []*GroupBacklog, newReads int) {
	asks := make([]dates.Ask, len(all))
	for i, b := range all {
		asks[i] = b.in.ask(max(b.Offset, b.in.Stable))
		asks[i].End = b.in.High
	}
	blocked := w.node.Load().blocked
	blocked.Date(ctx, asks, newReads)
	if newReads > 0 && len(asks) <= deepSearchesMax {
		blocked.Date(ctx, asks, newReads) // the first read of a place is small, and the second goes on to the end
	}

	for i, b := range all {
		a := &asks[i]
		if first, found := blocked.Recall(a.Place); found {
			b.waitsFrom(w.clk, first, a, b.in.High)
			b.blocked = b.Offset <= b.in.Stable // a group that is past it reads uncommitted records
		} else if a.SeenMs > 0 {
			b.Unknown = true // the search has not got through the transaction
		}
	}
}

// waitsFrom notes the first waiting record, which an ask has dated. The lag counts to the offset end.
func (b *GroupBacklog) waitsFrom(clk clock.Clock, first int64, a *dates.Ask, end int64) {
	found := b.in.waiting(clk, first, min(cmp.Or(a.Ms, a.SeenMs), a.SeenMs))
	b.first, b.waited, b.used = first, found.Age, found.Used
	if b.uncommitted {
		b.Unknown = true
		return
	}

	b.Backlog, b.Unknown = found, false
	if !b.in.stale {
		b.Lag = max(end-max(b.Offset, b.in.Start), 0)
	}
}
