package coordapi

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/group"
	"sekali/internal/broker/api"
	"sekali/plog"
	"sekali/store"
)

// begin gives a group the log start in each partition where it has no offset, and where every record is newer than its
// group.Baseline. With an error, the client must ask again: it would skip those records otherwise.
func (s *Handlers) begin(ctx context.Context, id string, all []position) *kerr.Error {
	var missing []position
	var names []string
	for _, p := range all {
		if p.topic != nil && *p.offset == -1 && p.partition >= 0 && int(p.partition) < len(p.topic.Partitions) {
			missing, names = append(missing, p), append(names, p.topic.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	baselines, code := api.Await(func(done func(map[string]*group.Baseline, *kerr.Error)) {
		s.engine.Groups().Baselines(id, slices.Compact(names), done)
	})

	ends := map[position]int64{}
	topics := map[store.TP]*store.Topic{}
	for _, p := range missing {
		if end := baselines[p.topic.Name].End(p.topic.ID, p.partition); end != group.UnknownEnd {
			ends[p], topics[p.tp()] = end, p.topic
		}
	}

	starts := s.logStarts(ctx, topics)
	for p, end := range ends {
		start, known := starts[p.tp()]
		if replica := p.topic.Partitions[p.partition]; !known && replica != nil {
			start = plog.Tiered(replica).LogStart()
		}

		if start >= end {
			*p.offset = start
		}
	}
	return code
}
