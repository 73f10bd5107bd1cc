package unread

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/store"
)

// Many clients commit only in partitions where they have read something. But a group that subscribes to a topic is to
// read all its partitions. So in one without an offset it has an implied offset: that of the first record since its
// latest commit or, in a topic without any offset, since it has subscribed. Earlier records prove nothing, since the
// group may have begun at the end of the log.
//
// In a topic that it holds, a group stands at the start, since all records are kept for it. That needs neither members
// nor a date. So it does in a topic of Process, which always begins there.
//
// Where its group.Baseline says where it begins, it stands there.
//
// An implied offset stays until the group commits in that partition, so it outlasts the record and later commits
// elsewhere.

const (
	// impliedMax bounds the implied offsets of a node.
	impliedMax = 1 << 17

	// How long a poll searches for them. A scrape has a deadline, so it leaves slow searches to the timed polls.
	scrapeSearches = 200 * time.Millisecond
	timedSearches  = 5 * time.Second
)

// basis is why a group is taken to read a topic. Its numbers are stored.
type basis int

const (
	byOffsets          basis = iota // it has one in another partition
	bySubscription                  // it has none, but members that subscribe to the topic
	byPastSubscription              // it had such members, and has had no others since
	byHold                          // retention waits for it there
	byProcess                       // its workers are those of the Go API
)

// fromStart reports whether the group is known to owe every record of a partition in which it has no offset.
func (b basis) fromStart() bool { return b == byHold || b == byProcess }

type impliedOffset struct {
	offset int64
	basis  basis
}

// on returns the offset on another basis. It moves back if the group now owes every record. It never moves forward,
// since an offset below the start of the log is the evidence of a loss.
func (at impliedOffset) on(why basis, v *view, tp group.TP) impliedOffset {
	if at.basis.fromStart() || !why.fromStart() {
		return impliedOffset{at.offset, why}
	}

	if p := v.partition(tp); p != nil && !p.stale {
		return impliedOffset{min(at.offset, p.Start), why}
	}
	return at
}

// impliedOffsets are those of one group.
type impliedOffsets map[group.TP]impliedOffset

// take removes and returns the offsets that end with the group's first commit in a partition, or with an expiry there.
// An expiry ends those of the whole topic, and those of past subscriptions, which have no offset to expire with.
func (all impliedOffsets) take(tp group.TP, expiry bool) impliedOffsets {
	taken := impliedOffsets{}
	if expiry {
		for in, at := range all {
			if in.Topic == tp.Topic || at.basis == byPastSubscription {
				taken[in] = at
				delete(all, in)
			}
		}
	} else if at, ok := all[tp]; ok {
		taken[tp] = at
		delete(all, tp)
	}
	return taken
}

// renewStates takes in a list of all groups. It searches for implied offsets for at most limit, and leaves the rest to
// the next call.
func (w *Watcher) renewStates(ctx context.Context, v *view, groups []group.Summary, limit time.Duration) {
	if !w.states.renewing.TryLock() {
		return
	}
	defer w.states.renewing.Unlock()

	ctx, cancel := clock.WithTimeout(ctx, w.clk, limit)
	defer cancel()
	w.states.see(w.node.Load().metadata.State())

	// New offsets get only the room that is left, because a known one cannot be found again once its record is deleted.
	room := impliedMax
	for i := range groups {
		room -= len(w.states.of(groups[i].Group).implied)
	}

	all := make(map[string]groupState, len(groups))
	for i := range groups {
		r := w.readerOf(&groups[i])
		next := r.groupState
		next.implied, next.divided = impliedOffsets{}, r.dividedTopics()

		for tp, why := range r.withoutOffset(v.catalog) {
			if at, known := r.implied[tp]; known {
				next.implied[tp] = at.on(why, v, tp)
				continue
			}
			if room <= 0 {
				continue
			}

			if offset, found := w.findImplied(ctx, r, v.partition(tp), why); found {
				next.implied[tp] = impliedOffset{offset, why}
				room--
			}
		}
		all[r.Group] = next
	}
	w.states.replace(all)
}

// withoutOffset returns the partitions in which the group needs an implied offset.
func (r *reader) withoutOffset(c *store.Catalog) map[group.TP]basis {
	missing := map[group.TP]basis{}
	for name, why := range r.wholeTopics() {
		t := c.ByName[name]
		if t == nil || r.committed[name] == len(t.Partitions) || r.isChangelog(t) {
			continue
		}

		for number := range int32(len(t.Partitions)) {
			if tp := (group.TP{Topic: name, ID: t.ID, Partition: number}); committedIn(r.Offsets, tp) < 0 {
				missing[tp] = why
			}
		}
	}
	return missing
}

// committedIn returns the offset in a partition, or a negative one if there is none.
func committedIn(offsets map[group.TP]group.Fetched, tp group.TP) int64 {
	if at, ok := offsets[tp]; ok {
		return at.Offset.Offset
	}
	return -1
}

// findImplied returns the offset of the first record that waits for a group in a partition, or else the end. p may be
// nil.
func (w *Watcher) findImplied(ctx context.Context, r *reader, p *partition, why basis) (offset int64, ok bool) {
	switch {
	case p == nil || p.stale || ctx.Err() != nil:
		return 0, false
	case why.fromStart():
		return p.Start, true
	case r.begin(p) >= 0:
		return r.begin(p), true
	case why == byOffsets:
		return w.firstSince(ctx, p, r.CommitMs)
	}

	if topics, sinceMs := r.subscription(); topics != nil {
		return w.firstSince(ctx, p, sinceMs)
	}
	return 0, false
}

// begin returns where OffsetFetch sends the group if it has no offset in a partition, or -1.
func (r *reader) begin(p *partition) int64 {
	return r.Baselines[p.topic.Name].Begin(p.topic.ID, p.number, p.Start)
}

// firstSince returns the offset of the first record that was written at the wall time ms or later, or else the end.
func (w *Watcher) firstSince(ctx context.Context, p *partition, ms int64) (offset int64, ok bool) {
	client := w.node.Load().Client
	offset, err := client.FirstSince(ctx, p.topic.Name, p.number, ms, true)
	if err != nil || offset >= p.High {
		return offset, err == nil
	}

	// A timestamp in the future does not tell when its record was written, so only the end is then certain.
	future, err := client.FirstSince(ctx, p.topic.Name, p.number, w.clk.Wall()+1, true)
	if future == offset {
		offset = p.High
	}
	return offset, err == nil
}
