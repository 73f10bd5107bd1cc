package queues

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Redrive is share.Partition.Redrive for a partition by name. It voids no receipt, so the group may be in use.
func (s *Service) Redrive(id string, tp share.TP, chosen []share.Span, dry bool,
	done func([]share.Waiting, *kerr.Error)) {
	s.on(id, false, func(code *kerr.Error) { done(nil, code) }, func(r *request, g *group) {
		var found []share.Waiting
		tp.ID, _, _ = g.shard.Topic(tp.Topic)
		if p, set := g.parts[tp], g.settings(); p != nil {
			found = p.Redrive(chosen, dry, set)
			g.settle(p, set)
		}
		r.commit(g, func() {
			if n := len(found); n > 0 && !dry {
				s.cfg.Logger.Info("a request has redriven records of a share group", "group", id, "topic", tp.Topic,
					"partition", tp.Partition, "first", found[0].First, "last", found[n-1].Last)
			}
			done(found, nil)
		})
	})
}
