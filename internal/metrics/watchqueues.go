package metrics

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/metrics/series"
	"sekali/internal/share"
	"sekali/internal/share/queues"
	"sekali/store"
)

// queueCollector covers the queues that this node coordinates.
type queueCollector struct {
	queues  *queues.Service
	store   *store.Store
	leaders func() Leaders

	clk clock.Clock

	count, lag, records *series.Desc
	figures             []*series.Desc // as queueFigures
}

// queueFigures are shown for the same queues as the lag.
var queueFigures = []struct {
	name, help string
	of         func(*queueSums) float64
}{
	{"sekali_queue_delayed_records", "Records that wait for their time.",
		func(q *queueSums) float64 { return float64(q.Delayed) }},
	{"sekali_queue_parked_records", "Records without a dead letter that wait for a redrive.",
		func(q *queueSums) float64 { return float64(q.Parked) }},
	{"sekali_queue_dead_records", "Records that have or await a dead letter, and were neither redriven nor dismissed.",
		func(q *queueSums) float64 { return float64(q.Dead + q.Lettered) }},
	{"sekali_queue_open_letters", "Dead letters that were neither redriven nor dismissed.",
		func(q *queueSums) float64 { return float64(q.Lettered) }},
	{"sekali_queue_lost_records", "Records that were dropped since the last reset.",
		func(q *queueSums) float64 { return float64(q.Dropped) }},
	{"sekali_queue_waiting_workers", "Members that wait for records.",
		func(q *queueSums) float64 { return float64(q.idle) }},
	{"sekali_queue_paused", "1 while the queue is paused, and otherwise 0.",
		func(q *queueSums) float64 { return float64(q.paused) }},
	{"sekali_queue_oldest_age_seconds", "The age of the oldest record that is not done, by its timestamp.",
		func(q *queueSums) float64 { return float64(q.ageMs) / 1000 }},
}

// queueSums has the sums over a queue's partitions.
type queueSums struct {
	share.Progress
	idle   int
	paused int
	ageMs  int64
}

// WatchQueues shows the queues from now on. It is called once.
func (m *Metrics) WatchQueues(q *queues.Service, s *store.Store, leaders func() Leaders, clk clock.Clock) {
	var figures []*series.Desc
	for _, f := range queueFigures {
		figures = append(figures, series.NewDesc(f.name, f.help, "group"))
	}
	m.registerDeadlined("queues", &queueCollector{
		queues: q, store: s, leaders: leaders, clk: clk, figures: figures,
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
	for _, cause := range []share.Cause{share.Rejected, share.DeliveryLimit, share.Retention, share.Compaction} {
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
	catalog, leaders := c.store.Catalog(), c.leaders()
	byID := map[string]share.Queue{}
	for _, q := range <-listed {
		g := groupLag{id: q.Group}
		for _, p := range q.Partitions {
			available += p.Available
			acquired += p.Acquired
			staged += p.Staged
			dead += p.Dead

			if t := catalog.ByID[p.ID]; t != nil && int(p.Partition) < len(t.Partitions) {
				if at, ok := leaders(t, p.Partition); ok {
					g.lag += p.Lag(at.High)
				} else if l := t.Partitions[p.Partition]; l != nil && l.Err() == nil {
					g.lag += p.Lag(l.Offsets().High)
				}
			}
		}
		lags = append(lags, g)
		byID[q.Group] = q
	}

	out.Gauge(c.count, float64(len(lags)))
	out.Gauge(c.records, float64(available), "available")
	out.Gauge(c.records, float64(acquired), "locked")
	out.Gauge(c.records, float64(staged), "claimed")
	out.Gauge(c.records, float64(dead), "dead")
	sortLags(lags)
	showLags(out, c.lag, lags)

	// Only the queues with the most lag get these figures, and of two with the same label only the first.
	var shown []share.Queue
	seen := map[string]bool{}
	for _, g := range lags[:min(len(lags), groupSeriesMax)] {
		if name := labelText(g.id); !seen[name] {
			shown = append(shown, byID[g.id])
			seen[name] = true
		}
	}

	c.queues.Date(context.Background(), shown...)
	for _, q := range shown {
		c.showFigures(out, q)
	}
}

func (c *queueCollector) showFigures(out series.Sink, q share.Queue) {
	s := queueSums{idle: q.Idle}
	if q.Paused {
		s.paused = 1
	}

	for _, p := range q.Partitions {
		s.Delayed += p.Delayed
		s.Parked += p.Parked
		s.Dead += p.Dead
		s.Lettered += p.Lettered
		s.Dropped += p.Dropped
		if p.OldestMs > 0 {
			s.ageMs = max(s.ageMs, c.clk.Wall()-p.OldestMs)
		}
	}

	for i, f := range queueFigures {
		out.Gauge(c.figures[i], f.of(&s), labelText(q.Group))
	}
}
