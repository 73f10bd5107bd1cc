package metrics

import (
	"errors"
	"strconv"

	"sekali/internal/clock"
	"sekali/internal/metrics/series"
	"sekali/plog"
	"sekali/store"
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
		offline:    desc("sekali_partitions_offline", "Partitions that serve nothing because their storage failed."),
		bytes:      desc("sekali_log_bytes", "Bytes of all segments of all logs."),
		unverified: desc("sekali_log_unverified_bytes",
			"Stored bytes whose checksums neither a reader nor the scrub has verified since the start, or for "+
				"sekali.scrub.interval.ms."),
		damaged:    desc("sekali_log_damaged_bytes", "Stored bytes that were found damaged and are not served."),
		start:      desc("sekali_log_start_offset", "First offset of a partition.", tp...),
		stable:     desc("sekali_last_stable_offset", "End of what read_committed may read.", tp...),
		high:       desc("sekali_high_watermark", "End of what is durable and may be read.", tp...),
		end:        desc("sekali_log_end_offset", "End of what is written.", tp...),
		recLogs:    desc("sekali_recovery_logs", "Logs opened when the process began."),
		recBytes:   desc("sekali_recovery_scanned_bytes", "Bytes of logs read to recover when the process began."),
		recBatches: desc("sekali_recovery_scanned_batches", "Batches read to recover when the process began."),
		recCutBytes: desc("sekali_recovery_cut_bytes",
			"Bytes at or above the durable mark removed when the process began."),
		recCutBatches: desc("sekali_recovery_cut_batches",
			"Whole batches among the bytes removed when the process began."),
		recSeconds: desc("sekali_recovery_seconds", "Time to open and recover all logs when the process began."),
	})
	m.reg.Watch(sampler(func(out samples) { out.wal(s) }))
	m.reg.Watch(sampler(func(out samples) { out.disks(s.DiskUsage()) }))
	m.reg.Watch(newIDCollector(s))
	// Only this figure takes the lock of each log, which a stalled write holds.
	m.registerDeadlined("producers", sampler(func(out samples) {
		out.gauge("sekali_producers", "Producers known, summed over partitions.", int64(countProducers(s.Catalog())))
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
