package metrics

import (
	"time"

	"sekali/internal/metrics/series"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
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
			"Duplicate records that were not stored again. `by` says how they were recognised: by message `id` or by "+
				"`sequence` number.", "by"),
		conflicts: desc("sekali_dedup_conflicts_dropped_total",
			"Records that were acknowledged and dropped under `sekali.dedup.on.conflict=drop`, although they differ "+
				"from the original with their message id. They do not count as duplicates."),
		refused: desc("sekali_dedup_refused_total",
			"Batches that were rejected because of their message ids. `reason` is `invalid`, `conflict`, `pending`, "+
				"`full` or `unavailable`.", "reason"),
		forgotten: desc("sekali_dedup_forgotten_early_total",
			"Message ids that were evicted before their deduplication window ended, to make room."),
		ids: desc("sekali_dedup_ids", "Message ids that are remembered or pending on this node."),
		fill: desc("sekali_dedup_fill_ratio",
			"How close the topic is to a limit, from 0 to 1. It is the fullest partition's share of "+
				"`sekali.dedup.max.ids`, or the node's share of `sekali.dedup.memory.bytes` in use, whichever is larger."),
		oldest: desc("sekali_dedup_oldest_seconds",
			"Age of the oldest remembered message id. Under `sekali.dedup.when.full=forget`, this is the effective "+
				"deduplication window."),

		runs:     desc("sekali_dedup_runs", "Runs on this node. A run is a sorted file of older message ids."),
		runBytes: desc("sekali_dedup_run_bytes", "Disk space that the runs take."),
		filterBytes: desc("sekali_dedup_filter_bytes",
			"Size of the runs' Bloom filters, which should fit into the page cache."),
		pageReads: desc("sekali_dedup_page_reads_total", "Pages of runs that lookups have read."),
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
