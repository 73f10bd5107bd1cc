package metrics

import (
	"sekali/plog"
	"sekali/store"

	"github.com/prometheus/client_golang/prometheus"
)

// idCollector shows the topics that have message ids. It takes no lock of a log.
type idCollector struct {
	store                          *store.Store
	duplicates, refused, forgotten *prometheus.Desc
	ids, fill, oldest              *prometheus.Desc
}

func newIDCollector(s *store.Store) *idCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, append([]string{"topic"}, labels...), nil)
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

// Describe implements prometheus.Collector.
func (c *idCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.duplicates, c.refused, c.forgotten, c.ids, c.fill, c.oldest} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *idCollector) Collect(ch chan<- prometheus.Metric) {
	for _, t := range c.store.Catalog().ByName {
		if t.Config.IDs.On() {
			c.collect(ch, t)
		}
	}
}

func (c *idCollector) collect(ch chan<- prometheus.Metric, t *store.Topic) {
	put := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, kind, v, append([]string{t.Name}, labels...)...)
	}
	g := c.store.IDGroup(t.ID)
	if g == nil {
		return
	}
	put(c.duplicates, prometheus.CounterValue, float64(g.ByID.Load()), "id")
	put(c.duplicates, prometheus.CounterValue, float64(g.BySequence.Load()), "sequence")
	put(c.forgotten, prometheus.CounterValue, float64(g.Forgotten.Load()))
	for why := range plog.IDRejections {
		put(c.refused, prometheus.CounterValue, float64(g.Rejected[why].Load()), why.String())
	}
	var sum int64
	var most plog.IDStats
	for _, l := range t.Partitions {
		if l != nil && l.Err() == nil {
			s := l.IDStats()
			sum, most.IDs, most.Age = sum+s.IDs, max(most.IDs, s.IDs), max(most.Age, s.Age)
		}
	}
	put(c.ids, prometheus.GaugeValue, float64(sum))
	put(c.fill, prometheus.GaugeValue, float64(most.IDs)/float64(t.Config.IDs.MaxIDs))
	put(c.oldest, prometheus.GaugeValue, most.Age.Seconds())
}
