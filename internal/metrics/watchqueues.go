package metrics

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/metrics/series"
	"sekali/internal/share"
	"sekali/internal/share/queues"
	"sekali/store"
)

// queueCollector covers the queues that this node coordinates, and of their lag the partitions with a replica here.
type queueCollector struct {
	queues *queues.Service
	store  *store.Store

	count, lag, records *series.Desc
}

// WatchQueues shows the queues from now on. It is called once.
func (m *Metrics) WatchQueues(q *queues.Service, s *store.Store, clk clock.Clock) {
	m.registerDeadlined("queues", &queueCollector{
		queues: q, store: s,
		count: series.NewDesc("sekali_queues", "Queues, which are share groups."),
		lag: series.NewDesc("sekali_queue_lag",
			"Offsets below the high watermark that are not done, for the 500 queues with the most.", "group"),
		records: series.NewDesc("sekali_queue_records", "Records that queues have delivered and that are not done.", "state"),
	}, clk)
	m.deadLetters = m.counter("sekali_queue_dead_letters_total", "Dead letters whose commit was confirmed.")
	m.deadLetterFailures = m.counter("sekali_queue_dead_letter_failures_total", "Failed attempts to write dead letters.")
	redelivered := m.counter("sekali_queue_redeliveries_total", "Deliveries of records that had been delivered before.")
	rejected := m.counter("sekali_queue_claims_rejected_total", "Rejected attempts to accept records in a transaction.")
	dropped := m.vec("sekali_queue_dropped_records_total", "Records that queues gave up without a dead letter.", "cause")
	for _, cause := range []share.Cause{share.Rejected, share.DeliveryLimit, share.Retention} {
		dropped.WithLabelValues(cause.String()) // an alert sees no increase in a series that is new
	}
	q.Hook(func(h *queues.Hooks) {
		h.Redelivered = func(records int64) { redelivered.Add(float64(records)) }
		h.ClaimRefused = func(string, *kerr.Error) { rejected.Inc() }
		h.Dropped = func(_ string, _ share.TP, f share.Failed) {
			dropped.WithLabelValues(f.Cause.String()).Add(float64(f.Len()))
		}
	})
}

// DeadLettersSent counts the letters of a transaction. WatchQueues comes first.
func (m *Metrics) DeadLettersSent(letters int) { m.deadLetters.Add(float64(letters)) }

// DeadLettersFailed counts a failed attempt. WatchQueues comes first.
func (m *Metrics) DeadLettersFailed() { m.deadLetterFailures.Inc() }

// Collect implements series.Collector.
func (c *queueCollector) Collect(out series.Sink) {
	listed := make(chan []share.Queue, 1)
	c.queues.All(func(all []share.Queue) { listed <- all })
	var lags []groupLag
	var available, acquired, staged, dead int64
	catalog := c.store.Catalog()
	for _, q := range <-listed {
		g := groupLag{id: q.Group}
		for _, p := range q.Partitions {
			available, acquired, staged, dead = available+p.Available, acquired+p.Acquired, staged+p.Staged, dead+p.Dead
			if t := catalog.ByID[p.ID]; t != nil && int(p.Partition) < len(t.Partitions) {
				if l := t.Partitions[p.Partition]; l != nil && l.Err() == nil {
					g.lag += p.Lag(l.Offsets().High)
				}
			}
		}
		lags = append(lags, g)
	}
	out.Gauge(c.count, float64(len(lags)))
	out.Gauge(c.records, float64(available), "available")
	out.Gauge(c.records, float64(acquired), "locked")
	out.Gauge(c.records, float64(staged), "claimed")
	out.Gauge(c.records, float64(dead), "dead")
	sortLags(lags)
	showLags(out, c.lag, lags)
}
