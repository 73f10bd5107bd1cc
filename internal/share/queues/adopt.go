package queues

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/share"
)

// Adopt is Reset for only those partitions in which the group has no state. It changes no history, so the group may be
// in use.
func (s *Service) Adopt(to share.Queue, done func(codes []*kerr.Error, code *kerr.Error)) {
	s.on(to.Group, true, func(code *kerr.Error) { done(nil, code) }, func(r *request, g *group) {
		if g == nil {
			g = r.create(to.Group)
		}

		codes := make([]*kerr.Error, len(to.Partitions))
		for i, from := range to.Partitions {
			tp := from.TP
			tp.ID, _, _ = g.shard.Topic(tp.Topic)
			if g.parts[tp] == nil {
				codes[i] = g.reset(from)
			}
		}

		r.commit(g, func() { done(codes, nil) })
	})
}
