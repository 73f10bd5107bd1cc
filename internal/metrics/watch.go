package metrics

import (
	"errors"
	"strconv"

	"sekali/internal/clock"
	"sekali/internal/metrics/series"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// storeCollector shows what a store holds at the time of a scrape. It keeps nothing itself.
type storeCollector struct {
	store         *store.Store
	partitionsMax int // above it watermarks are not shown; negative: always shown

	topics, partitions, offline, bytes     *series.Desc
	unverified, damaged                    *series.Desc
	start, stable, high, end               *series.Desc
	recLogs, recBytes, recBatches          *series.Desc
	recCutBytes, recCutBatches, recSeconds *series.Desc
}

// WatchStore shows the store's figures from now on; it is called once. partitionsMax bounds the series of watermarks:
// with more partitions than that they are left out, a negative number means that they always show.
func (m *Metrics) WatchStore(s *store.Store, partitionsMax int, clk clock.Clock) {
	desc := series.NewDesc
	tp := []string{"topic", "partition"}
	m.reg.Watch(&storeCollector{
		store: s, partitionsMax: partitionsMax,
		topics:     desc("sekali_topics", "Topics that exist."),
		partitions: desc("sekali_partitions", "Partitions that exist."),
		offline: desc("sekali_partitions_offline",
			"Partitions on this node that serve nothing because their storage has failed."),
		bytes: desc("sekali_log_bytes", "Size of all segments on this node."),
		unverified: desc("sekali_log_unverified_bytes",
			"Stored bytes whose checksums neither a reader nor the background scrub has verified since the start, or "+
				"within `sekali.scrub.interval.ms`. If this does not fall, raise `sekali.scrub.io.max.bytes.per.second`."),
		damaged: desc("sekali_log_damaged_bytes",
			"Stored bytes that were found to be corrupt, and are not served."),
		start: desc("sekali_log_start_offset", "The first offset of a partition.", tp...),
		stable: desc("sekali_last_stable_offset",
			"The offset up to which `read_committed` consumers can read.", tp...),
		high: desc("sekali_high_watermark",
			"The offset up to which records are durable and can be read.", tp...),
		end: desc("sekali_log_end_offset",
			"The offset up to which records are written. If its distance from the high watermark grows, the disk is too "+
				"slow.", tp...),
		recLogs:    desc("sekali_recovery_logs", "Logs that the last start opened."),
		recBytes:   desc("sekali_recovery_scanned_bytes", "Bytes that the last start read to recover the logs."),
		recBatches: desc("sekali_recovery_scanned_batches", "Batches that the last start read to recover the logs."),
		recCutBytes: desc("sekali_recovery_cut_bytes",
			"Bytes that the last start removed from the ends of logs. They were not known to be durable. Look into a "+
				"large value if there was no power loss."),
		recCutBatches: desc("sekali_recovery_cut_batches",
			"Whole batches that the last start removed from the ends of logs."),
		recSeconds: desc("sekali_recovery_seconds", "Time that the last start took to open and recover all logs."),
	})
	m.reg.Watch(sampler(func(out samples) { out.wal(s) }))
	m.reg.Watch(sampler(func(out samples) { out.disks(s.DiskUsage()) }))
	m.reg.Watch(sampler(func(out samples) { out.unlimitedTopics(s.Catalog()) }))
	m.reg.Watch(newIDCollector(s))
	// Only this figure takes the lock of each log, which a stalled write holds.
	m.registerDeadlined("producers", sampler(func(out samples) {
		out.gauge("sekali_producers",
			"Producer ids that this node remembers, summed over its partitions.", int64(countProducers(s.Catalog())))
	}), clk)
}

func countProducers(c *store.Catalog) (n int) {
	for _, t := range c.ByName {
		for _, l := range t.Partitions {
			if l != nil && l.Err() == nil {
				n += l.ProducerCount()
			}
		}
	}
	return n
}

// Collect implements series.Collector.
func (c *storeCollector) Collect(out series.Sink) {
	gauge := out.Gauge
	catalog := c.store.Catalog()
	partitions := 0
	for _, t := range catalog.ByName {
		partitions += len(t.Partitions)
	}
	watermarks := c.partitionsMax < 0 || partitions <= c.partitionsMax
	var offlineCount int
	var bytes, unverified, damaged int64
	for _, t := range catalog.ByName {
		for i, l := range t.Partitions {
			if l == nil || l.Err() != nil {
				if !errors.Is(t.Faults[i], store.ErrNotHosted) {
					offlineCount++
				}
				continue
			}
			bytes += l.Size()
			u, d := l.Unverified()
			unverified, damaged = unverified+u, damaged+d
			if !watermarks {
				continue
			}
			at, n := plog.Tiered(l).Offsets(), strconv.Itoa(i)
			gauge(c.start, float64(at.Start), t.Name, n)
			gauge(c.stable, float64(at.Stable), t.Name, n)
			gauge(c.high, float64(at.High), t.Name, n)
			gauge(c.end, float64(at.End), t.Name, n)
		}
	}
	gauge(c.topics, float64(len(catalog.ByName)))
	gauge(c.partitions, float64(partitions))
	gauge(c.offline, float64(offlineCount))
	gauge(c.bytes, float64(bytes))
	gauge(c.unverified, float64(unverified))
	gauge(c.damaged, float64(damaged))
	rec := c.store.Recovery()
	gauge(c.recLogs, float64(rec.Logs))
	gauge(c.recBytes, float64(rec.ScannedBytes))
	gauge(c.recBatches, float64(rec.Batches))
	gauge(c.recCutBytes, float64(rec.CutBytes))
	gauge(c.recCutBatches, float64(rec.CutBatches))
	gauge(c.recSeconds, rec.Took.Seconds())
}
