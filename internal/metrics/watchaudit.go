package metrics

import (
	"sekali/internal/access/audit"
	"sekali/internal/metrics/series"
)

type auditCollector struct {
	log                                     *audit.Log
	written, waiting, lost, errors, stalled *series.Desc
}

// WatchAudit shows the counts of an audit log from now on, or zeros if it is nil. It is called once.
func (m *Metrics) WatchAudit(l *audit.Log) {
	m.reg.Watch(&auditCollector{
		log:     l,
		written: series.NewDesc("sekali_audit_events_written_total", "Events that were written to the audit log."),
		waiting: series.NewDesc("sekali_audit_events_waiting",
			"Events that wait in memory to be written to the audit log. They should not keep waiting."),
		lost: series.NewDesc("sekali_audit_events_lost_total", "Events that will never be written to the audit log."),
		errors: series.NewDesc("sekali_audit_write_errors_total",
			"Failed attempts to open, write or fsync the audit log."),
		stalled: series.NewDesc("sekali_audit_stalled_seconds",
			"How long events have been waiting without any being written."),
	})
}

// Collect implements series.Collector.
func (c *auditCollector) Collect(out series.Sink) {
	stats := c.log.Stats()
	out.Counter(c.written, float64(stats.Written))
	out.Gauge(c.waiting, float64(stats.Waiting))
	out.Counter(c.lost, float64(stats.Lost))
	out.Counter(c.errors, float64(stats.WriteErrors))
	out.Gauge(c.stalled, stats.Stalled.Seconds())
}
