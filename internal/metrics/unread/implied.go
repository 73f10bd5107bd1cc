package unread

import (
	"context"
	"time"

	"sekali/group"
	"sekali/internal/clock"
)

// Many clients commit only in partitions where they have read something. But a group that subscribes to a topic is to
// read all its partitions. So in one without an offset it has an implied offset: that of the first record since its
// latest commit or, in a topic without any offset, since it has subscribed. Earlier records prove nothing, since the
// group may have begun at the end of the log.
//
// In a topic that it holds without any offset, a group stands at the start, since all records are kept for it. That
// needs neither members nor a date.
//
// An implied offset stays until the group commits in that partition, so it outlasts the record and later commits
// elsewhere.

const (
	// impliedMax bounds the implied offsets of a node.
	impliedMax = 1 << 17

	// How long a scrape and a look search for them. A scrape has a deadline, so it leaves slow searches to the look.
	scrapeSearches = 200 * time.Millisecond
	lookSearches   = 5 * time.Second
)

// basis is why a group is taken to read a topic. Its numbers are stored.
type basis int

const (
	byOffsets          basis = iota // it has one in another partition
	bySubscription                  // it has none, but members that subscribe to the topic
	byPastSubscription              // it had such members, and has had no others since
	byHold                          // it has no offset, but retention waits for it there
)

type impliedOffset struct {
	offset int64
	basis  basis
}

// imply renews the implied offsets from a list of all groups. Its searches take at most limit. It reports false if
// one has failed or was left for a later call.
func (w *Watcher) imply(ctx context.Context, v *view, groups []group.Summary, limit time.Duration) (complete bool) {
	if !w.implied.renewing.TryLock() {
		return false
	}
	defer w.implied.renewing.Unlock()

	ctx, cancel := clock.WithTimeout(ctx, w.clk, limit)
	defer cancel()

	// New offsets get only the room that is left, because a known one cannot be found again once its record is deleted.
	room := impliedMax
	w.implied.see(w.node.Load().notes.State())
	all := make(map[string]impliedOffsets, len(groups))
	for i := range groups {
		known := w.implied.of(groups[i].Group)
		all[groups[i].Group] = known
		room -= len(known)
	}

	complete = true
	for i := range groups {
		g := &groups[i]
		known, kept := all[g.Group], impliedOffsets{}

		for tp, why := range v.withoutOffset(g, known) {
			if at, ok := known[tp]; ok {
				kept[tp] = impliedOffset{at.offset, why}
				continue
			}

			since, isKnown := readsSince(g, why)
			if room <= 0 || !isKnown {
				continue
			}

			offset, found := w.firstOwed(ctx, v.partition(tp), why, since)
			complete = complete && found
			if found {
				kept[tp] = impliedOffset{offset, why}
				room--
			}
		}

		all[g.Group] = kept
	}

	if w.implied.replace(all) {
		w.wakeUp()
	}
	return complete
}

// readsSince returns the wall time from which a group owes the records of a partition without an offset.
func readsSince(g *group.Summary, why basis) (ms int64, known bool) {
	if why == byOffsets {
		return g.CommitMs, true
	}
	return g.SubscribedMs, g.Subscribed != nil || why == byHold
}

// withoutOffset returns the partitions that a group is to read and in which it has no offset, given its implied offsets
// so far. It returns none if its consumers choose their partitions themselves.
func (v *view) withoutOffset(g *group.Summary, known impliedOffsets) map[group.TP]basis {
	if g.Assigns {
		return nil
	}

	// A subscription lasts through a rebalance and after its members have gone, until other members replace it.
	topics := map[string]basis{}
	for tp, at := range known {
		switch {
		case at.basis == byOffsets || at.basis == byHold || g.Subscribed != nil:
		case g.Size > 0:
			topics[tp.Topic] = bySubscription
		default:
			topics[tp.Topic] = byPastSubscription
		}
	}
	for _, name := range g.Subscribed {
		topics[name] = bySubscription
	}
	for _, name := range v.w.node.Load().Held(g.Group) {
		topics[name] = byHold
	}

	counts := map[string]int{}
	for tp, at := range g.Offsets {
		if at.Offset.Offset >= 0 {
			topics[tp.Topic] = byOffsets
			counts[tp.Topic]++
		}
	}

	missing := map[group.TP]basis{}
	for name, why := range topics {
		t := v.catalog.ByName[name]
		if t == nil || counts[name] == len(t.Partitions) {
			continue
		}

		for number := range int32(len(t.Partitions)) {
			if tp := (group.TP{Topic: name, ID: t.ID, Partition: number}); committedIn(g.Offsets, tp) < 0 {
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

// firstOwed returns the offset of the first record that is held, or was written at the wall time ms or later, or else
// the end. p may be nil.
func (w *Watcher) firstOwed(ctx context.Context, p *partition, why basis, ms int64) (offset int64, ok bool) {
	if p == nil || p.stale || ctx.Err() != nil {
		return 0, false
	}
	if why == byHold {
		return p.Start, true
	}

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
