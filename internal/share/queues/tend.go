package queues

import (
	"sync/atomic"

	"sekali/internal/share"
)

// Tend lets groups that get no requests notice a full disk, and records that retention has deleted. logStart runs on
// the shards, and returns 0 for a partition that it cannot vouch for.
func (s *Service) Tend(logStart func(share.TP) int64) {
	if !s.listed.Load() {
		return
	}

	var cached atomic.Int64
	collect(s, func(g *group) []KeptRecords {
		kept := g.tend(logStart)
		for _, p := range g.parts {
			cached.Add(int64(p.cached))
		}
		return kept
	}, func(all []KeptRecords) {
		s.kept.Store(&all)
		s.cached.Store(cached.Load())
	})
}

// KeptRecords are the share.Kept of a group in one partition.
type KeptRecords struct {
	Group string
	share.TP
	share.Kept
}

// Kept lists what the last Tend has found, by group and partition. It waits for nothing.
func (s *Service) Kept() []KeptRecords { return *s.kept.Load() }

func (g *group) tend(logStart func(share.TP) int64) (kept []KeptRecords) {
	if g.altering {
		return nil
	}

	set := g.settings()
	for _, p := range g.sorted() {
		p.Trim(logStart(p.TP))
		g.settle(p, set)
		g.trimCache(p)

		if k := p.Kept(set); k.Records > 0 {
			kept = append(kept, KeptRecords{g.id, p.TP, k})
			g.warn("a share group keeps records that have used up their deliveries", "group", g.id, "topic", p.Topic,
				"partition", p.TP.Partition, "records", k.Records, "first", k.First, "last", k.Last)
		}
	}
	return kept
}
