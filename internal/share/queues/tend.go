package queues

import "sekali/internal/share"

// Tend lets groups that get no requests notice a full disk, and records that retention has deleted. logStart runs on
// the shards, and returns 0 for a partition that it cannot vouch for.
func (s *Service) Tend(logStart func(share.TP) int64) {
	if !s.listed.Load() {
		return
	}
	s.router.Each(func(t *Table) {
		for _, id := range t.IDs() {
			if g := t.groups[id]; !g.altering {
				g.tend(logStart)
			}
		}
	}, func() {})
}

func (g *group) tend(logStart func(share.TP) int64) {
	set := g.settings()
	for _, p := range g.sorted() {
		p.Trim(logStart(p.TP))
		if set.DiskFull && p.Progress().Available > 0 {
			g.warn("a share group delivers no record again while the disk of a node is full", "group", g.id)
		}
		g.settle(p, set)
	}
}
