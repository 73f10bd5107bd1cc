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
// latest commit. Earlier records prove nothing, since the group may have begun at the end of the log.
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

// implied has the implied offsets by group.
type implied struct {
	renewing sync.Mutex // held by imply: of two at once, the later one would drop what the other has found

	mu      sync.Mutex
	offsets map[string]map[group.TP]int64
}

func (m *implied) of(id string) map[group.TP]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.offsets[id])
}

func (m *implied) replace(all map[string]map[group.TP]int64) {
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

	offset, ok = m.offsets[id][tp]
	delete(m.offsets[id], tp)
	return offset, ok
}

// takeTopic removes and returns the implied offsets of a group in a topic.
func (m *implied) takeTopic(id, topic string) map[group.TP]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	taken := map[group.TP]int64{}
	for tp, offset := range m.offsets[id] {
		if tp.Topic == topic {
			taken[tp] = offset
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

	all := map[string]map[group.TP]int64{}
	complete = true
	for i := range groups {
		g := &groups[i]
		known, kept := w.implied.of(g.Group), map[group.TP]int64{}

		for _, tp := range v.withoutOffset(g) {
			if offset, ok := known[tp]; ok {
				kept[tp] = offset
				continue
			}
			if room <= 0 {
				continue
			}

			offset, found := w.firstSince(ctx, v.partition(tp), g.CommitMs)
			complete = complete && found
			if found {
				kept[tp] = offset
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

// withoutOffset returns the partitions in which a group has no offset, of the topics in which it has one. It returns
// none for a group that never had members, since its consumers choose their partitions themselves.
func (v *view) withoutOffset(g *group.Summary) (missing []group.TP) {
	if g.ProtocolType != "consumer" {
		return nil
	}

	counts := map[group.TP]int{} // by the first partition of each topic
	for tp, at := range g.Offsets {
		if at.Offset.Offset >= 0 {
			counts[group.TP{Topic: tp.Topic, ID: tp.ID}]++
		}
	}

	for tp, count := range counts {
		t := topicOf(v.catalog, tp)
		if t == nil || count == len(t.Partitions) {
			continue
		}

		for ; int(tp.Partition) < len(t.Partitions); tp.Partition++ {
			if committedIn(g.Offsets, tp) < 0 {
				missing = append(missing, tp)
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

// firstSince returns the offset of the first record with a timestamp of ms or later, or else the end. p may be nil.
func (w *Watcher) firstSince(ctx context.Context, p *partition, ms int64) (offset int64, ok bool) {
	if p == nil || p.stale || ctx.Err() != nil {
		return 0, false
	}

	offset, err := w.node.Load().Client.FirstSince(ctx, p.topic.Name, p.number, ms, true)
	return offset, err == nil
}
