package metrics

import (
	"time"

	"sekali/internal/idmap"
	"sekali/internal/metrics/series"
	"sekali/plog"
	"sekali/store"
)

// idCollector shows the topics that have message ids. It takes no lock of a log.
type idCollector struct {
	store                          *store.Store
	duplicates, refused, forgotten *series.Desc
	conflicts                      *series.Desc
	ids, fill, oldest              *series.Desc
	runs, runBytes, filterBytes    *series.Desc
	pageReads                      *series.Desc
}

func newIDCollector(s *store.Store) *idCollector {
	desc := func(name, help string, labels ...string) *series.Desc {
		return series.NewDesc(name, help, append([]string{"topic"}, labels...)...)
	}
	return &idCollector{
		store: s,
		duplicates: desc("sekali_duplicate_records_total",
			"Records of a topic with message ids that were not stored again, by what they were recognised.", "by"),
		conflicts: desc("sekali_dedup_conflicts_dropped_total",
			"Records that were acknowledged and dropped although they differ from the originals of their message ids."),
		refused:   desc("sekali_dedup_refused_total", "Batches rejected because of their message ids.", "reason"),
		forgotten: desc("sekali_dedup_forgotten_early_total", "Message ids forgotten within their window, to make room."),
		ids:       desc("sekali_dedup_ids", "Message ids that are remembered or pending on this node."),
		fill:      desc("sekali_dedup_fill_ratio", "Share in use of sekali.dedup.max.ids, or of the memory for ids."),
		oldest:    desc("sekali_dedup_oldest_seconds", "Age of the oldest remembered message id."),

		runs:        desc("sekali_dedup_runs", "Sorted files that hold the older message ids on this node."),
		runBytes:    desc("sekali_dedup_run_bytes", "Disk space that those runs take."),
		filterBytes: desc("sekali_dedup_filter_bytes", "The part of the runs that should fit into the page cache."),
		pageReads:   desc("sekali_dedup_page_reads_total", "Pages of runs that lookups have read."),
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
	out.Counter(c.conflicts, float64(g.Conflicts.Load()), t.Name)
	out.Counter(c.forgotten, float64(g.Forgotten.Load()), t.Name)
	for why := range plog.IDRejections {
		out.Counter(c.refused, float64(g.Rejected[why].Load()), t.Name, why.String())
	}

	var ids int64
	var fill float64
	var age time.Duration
	var sum idmap.State
	for _, l := range t.Partitions {
		if l == nil || l.Err() != nil {
			continue
		}

		stats, state := l.IDStats(), l.IDState()
		ids += stats.IDs
		fill, age = max(fill, c.store.IDFill(t, l)), max(age, stats.Age)
		sum.Runs += state.Runs
		sum.RunBytes += state.RunBytes
		sum.FilterBytes += state.FilterBytes
		sum.PageReads += state.PageReads
	}

	out.Gauge(c.ids, float64(ids), t.Name)
	out.Gauge(c.fill, fill, t.Name)
	out.Gauge(c.oldest, age.Seconds(), t.Name)
	out.Gauge(c.runs, float64(sum.Runs), t.Name)
	out.Gauge(c.runBytes, float64(sum.RunBytes), t.Name)
	out.Gauge(c.filterBytes, float64(sum.FilterBytes), t.Name)
	out.Counter(c.pageReads, float64(sum.PageReads), t.Name)
}
