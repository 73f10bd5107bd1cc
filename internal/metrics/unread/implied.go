package unread

import (
	"context"
	"maps"
	"sync"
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
// needs neither members nor a date, which a restart forgets.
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

// basis is why a group is taken to read a topic.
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

// implied has the implied offsets by group.
type implied struct {
	renewing sync.Mutex // held by imply: of two at once, the later one would drop what the other has found

	mu      sync.Mutex
	offsets map[string]map[group.TP]impliedOffset
}

func (m *implied) of(id string) map[group.TP]impliedOffset {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.offsets[id])
}

func (m *implied) replace(all map[string]map[group.TP]impliedOffset) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offsets = all
}

func (m *implied) count() (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, offsets := range m.offsets {
		n += len(offsets)
	}
	return n
}

// take removes and returns the implied offset of a group in a partition.
func (m *implied) take(id string, tp group.TP) (offset int64, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	at, ok := m.offsets[id][tp]
	delete(m.offsets[id], tp)
	return at.offset, ok
}

// takeExpired removes and returns the implied offsets that end when a group's offsets in a topic expire: those in that
// topic, and those of past subscriptions, which have no offset of their own to expire with.
func (m *implied) takeExpired(id, topic string) map[group.TP]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	taken := map[group.TP]int64{}
	for tp, at := range m.offsets[id] {
		if tp.Topic == topic || at.basis == byPastSubscription {
			taken[tp] = at.offset
			delete(m.offsets[id], tp)
		}
	}
	return taken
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
	room := impliedMax - w.implied.count()

	all := map[string]map[group.TP]impliedOffset{}
	complete = true
	for i := range groups {
		g := &groups[i]
		known, kept := w.implied.of(g.Group), map[group.TP]impliedOffset{}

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

		if len(kept) > 0 {
			all[g.Group] = kept
		}
	}

	w.implied.replace(all)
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
func (v *view) withoutOffset(g *group.Summary, known map[group.TP]impliedOffset) map[group.TP]basis {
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
