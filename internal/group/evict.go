package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Offsets stay for as long as their topic does, so groups with one-off names would fill Config.StateBytesMax. Near that
// limit, groups that have been idle for longer than Config.RetainMs are removed, the longest idle first.

const (
	// An eviction begins at the first of these percentages of the limit, and goes down to the second.
	evictFrom = 90
	evictTo   = 80

	// evictRest is the least time between two evictions, since each looks at every offset.
	evictRest = 10 * time.Second
)

// idleGroup is a group that may be evicted.
type idleGroup struct {
	id     string
	idleMs int64
	bytes  int64
}

// crowded reports whether so many bytes are near the limit.
func (m *Manager) crowded(kept int64) bool {
	return m.cfg.StateBytesMax > 0 && kept >= m.cfg.StateBytesMax/100*evictFrom
}

// evictIfCrowded begins an eviction if one is due. It does not block.
func (m *Manager) evictIfCrowded(kept int64) {
	now, due := int64(m.clk.Mono()), m.evictDue.Load()
	if !m.crowded(kept) || now < due || !m.evictDue.CompareAndSwap(due, now+int64(evictRest)) {
		return
	}

	shards := m.all()
	found := make([][]idleGroup, len(shards))
	all := newGather(len(shards), func(error) { m.evictLongestIdle(slices.Concat(found...)) })

	for i, s := range shards {
		posted := s.ready.Load() && s.post(func() {
			found[i] = s.idleGroups()
			all.one(nil)
		})
		if !posted {
			all.one(nil)
		}
	}
	all.one(nil)
}

func (s *shard) idleGroups() (all []idleGroup) {
	for _, g := range s.groups {
		if !g.evictable() {
			continue
		}

		bytes := g.weight + recordCost*(1+len(g.baselines.byTopic))
		for k, c := range g.offsets.live {
			bytes += recordCost + offsetSize(g.id, k, c.metadata)
		}
		all = append(all, idleGroup{g.id, g.idleMs(), int64(bytes)})
	}
	return all
}

// evictable reports whether a group has been idle for long enough, and none of its offsets must stay.
func (g *group) evictable() bool {
	s := g.s
	if retain := s.m.cfg.retainMs(); retain < 0 || g.dead || g.idleMs() < max(retain, 1) {
		return false
	}

	now := s.m.cfg.Aged()
	for k, c := range g.offsets.live {
		if !s.expired(g, k, &c, now) {
			return false
		}
	}
	return true
}

func (m *Manager) evictLongestIdle(all []idleGroup) {
	slices.SortFunc(all, func(a, b idleGroup) int {
		return cmp.Or(cmp.Compare(b.idleMs, a.idleMs), cmp.Compare(a.id, b.id))
	})

	excess := m.Kept() - m.cfg.StateBytesMax/100*evictTo
	for _, idle := range all {
		if excess <= 0 {
			return
		}
		excess -= idle.bytes
		m.on(idle.id, func(*kerr.Error) {}, func(s *shard) { s.evict(s.groups[idle.id]) })
	}
}

// evict removes g, which may be nil, unless it has come back to life.
func (s *shard) evict(g *group) {
	if g == nil || !g.evictable() {
		return
	}

	keys := slices.Collect(maps.Keys(g.offsets.live))
	log := s.forgetting(g, keys, "the group was the longest idle one when the memory for groups ran short")
	s.remove(g, func(code *kerr.Error) {
		if code != nil {
			return
		}

		log()
		events := &s.m.cfg.Events
		if events.Expired != nil {
			events.Expired(len(keys))
		}
		if events.Evicted != nil {
			events.Evicted(g.id, len(keys))
		}
	})
}
