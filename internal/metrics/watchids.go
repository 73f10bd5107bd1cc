package metrics

import (
	"sekali/internal/metrics/series"
	"sekali/plog"
	"sekali/store"
)

// idCollector shows the topics that have message ids. It takes no lock of a log.
type idCollector struct {
	store                          *store.Store
	duplicates, refused, forgotten *series.Desc
	ids, fill, oldest              *series.Desc
}

func newIDCollector(s *store.Store) *idCollector {
	desc := func(name, help string, labels ...string) *series.Desc {
		return series.NewDesc(name, help, append([]string{"topic"}, labels...)...)
	}
	return &idCollector{
		store: s,
		duplicates: desc("sekali_duplicate_records_total",
			"Records of a topic with message ids that were not stored again, by what they were recognised.", "by"),
		refused:   desc("sekali_dedup_refused_total", "Batches rejected because of their message ids.", "reason"),
		forgotten: desc("sekali_dedup_forgotten_early_total", "Message ids forgotten within their window, to make room."),
		ids:       desc("sekali_dedup_ids", "Message ids that are remembered or pending on this node."),
		fill:      desc("sekali_dedup_fill_ratio", "Message ids of the fullest partition, over sekali.dedup.max.ids."),
		oldest:    desc("sekali_dedup_oldest_seconds", "Age of the oldest remembered message id."),
	}
}

// Collect implements series.Collector.
func (c *idCollector) Collect(out series.Sink) {
	for _, t := range c.store.Catalog().ByName {
		if t.Config.IDs.On() {
			c.collect(out, t)
		}
	}
}

func (c *idCollector) collect(out series.Sink, t *store.Topic) {
	g := c.store.IDGroup(t.ID)
	if g == nil {
		return
	}

	out.Counter(c.duplicates, float64(g.ByID.Load()), t.Name, "id")
	out.Counter(c.duplicates, float64(g.BySequence.Load()), t.Name, "sequence")
	out.Counter(c.forgotten, float64(g.Forgotten.Load()), t.Name)
	for why := range plog.IDRejections {
		out.Counter(c.refused, float64(g.Rejected[why].Load()), t.Name, why.String())
	}

	var sum int64
	var most plog.IDStats
	for _, l := range t.Partitions {
		if l != nil && l.Err() == nil {
			s := l.IDStats()
			sum += s.IDs
			most.IDs = max(most.IDs, s.IDs)
			most.Age = max(most.Age, s.Age)
		}
	}
	out.Gauge(c.ids, float64(sum), t.Name)
	out.Gauge(c.fill, float64(most.IDs)/float64(t.Config.IDs.MaxIDs), t.Name)
	out.Gauge(c.oldest, most.Age.Seconds(), t.Name)
}
