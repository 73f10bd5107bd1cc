package metrics

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/health/duecount"
	"sekali/internal/health/unread"
	"sekali/internal/metrics/series"
	"sekali/internal/share"
	"sekali/internal/share/queues"
)

// queueCollector covers the queues that this node coordinates.
type queueCollector struct {
	queues *queues.Service
	unread *unread.Watcher

	clk clock.Clock

	count, lag, due, dueAge, records *series.Desc
	figures                          []*series.Desc // as queueFigures
}

// queueFigures are shown for the same queues as the lag.
var queueFigures = []struct {
	name, help string
	of         func(*queueSums) float64
}{
	{"sekali_queue_delayed_records",
		"Records that wait for their delivery time. A record counts only once the queue has read that far for a " +
			"worker, so more records may be waiting.",
		func(q *queueSums) float64 { return float64(q.Delayed) }},
	{"sekali_queue_parked_records", "Records that have no dead letter and wait for a redrive.",
		func(q *queueSums) float64 { return float64(q.Parked) }},
	{"sekali_queue_dead_records",
		"Records whose dead letter is not written yet, or is unresolved. Look into it if this rises.",
		func(q *queueSums) float64 { return float64(q.Dead + q.Lettered) }},
	{"sekali_queue_open_letters", "Unresolved dead letters, which were neither redriven nor dismissed.",
		func(q *queueSums) float64 { return float64(q.Lettered) }},
	{"sekali_queue_lost_records",
		"Records that were dropped without a dead letter since the last reset. Look into it if this rises.",
		func(q *queueSums) float64 { return float64(q.Dropped) }},
	{"sekali_queue_waiting_workers", "Workers that are waiting for records.",
		func(q *queueSums) float64 { return float64(q.idle) }},
	{"sekali_queue_paused",
		"1 while the queue is paused, and otherwise 0. Check that a pause does not outlast its maintenance.",
		func(q *queueSums) float64 { return float64(q.paused) }},
	{"sekali_queue_oldest_age_seconds",
		"Age of the oldest unfinished record, by its timestamp. That may be a delayed record. Act when the age " +
			"nears `retention.ms`, unless retention waits for the queue.",
		func(q *queueSums) float64 { return float64(q.ageMs) / 1000 }},
}

// queueSums has the sums over a queue's partitions.
type queueSums struct {
	share.Progress
	idle   int
	paused int
	ageMs  int64 // -1: not known
}

// WatchQueues shows the queues from now on. It is called once.
func (m *Metrics) WatchQueues(q *queues.Service, u *unread.Watcher, clk clock.Clock) {
	var figures []*series.Desc
	for _, f := range queueFigures {
		figures = append(figures, series.NewDesc(f.name, f.help, "group"))
	}
	m.registerDeadlined("queues", &queueCollector{
		queues: q, unread: u, clk: clk, figures: figures,
		count: series.NewDesc("sekali_queues", "Queues (share groups) that this node coordinates."),
		lag: series.NewDesc("sekali_queue_lag",
			"The queue's depth, which is the offsets that it has not finished. It should not keep growing.", "group"),
		due: series.NewDesc("sekali_queue_due_records",
			"Records that workers have, or that wait for a worker, counted up to 100,000. Records do not count while they "+
				"are delayed, parked or blocked behind their key.", "group"),
		dueAge: series.NewDesc("sekali_queue_due_age_seconds",
			"How long the oldest due record has been due. Records do not count while they are delayed, parked, blocked "+
				"behind their key, or with a worker for a retry. Once a blocked record has its turn, its whole wait "+
				"counts. While the queue keeps failing jobs and finishes none, the age rises although the jobs back off.",
			"group"),
		records: series.NewDesc("sekali_queue_records",
			"Delivered records that are not finished. They are `available` again, `locked` by a worker, `claimed` "+
				"(acknowledged in an open transaction), or `dead` (their dead letter is not written yet). `dead` should not "+
				"stay above 0.", "state"),
	}, clk)

	m.deadLetters = m.counter("sekali_queue_dead_letters_total", "Dead letters whose commit was confirmed.")
	m.deadLetterFailures = m.counter("sekali_queue_dead_letter_failures_total",
		"Failed attempts to write dead letters. The log has the cause.")
	redelivered := m.counter("sekali_queue_redeliveries_total",
		"Deliveries of records that had been delivered before. If rejected acknowledgements rise too, workers take "+
			"longer than their locks last.")
	rejected := m.counter("sekali_queue_claims_rejected_total",
		"Transactional acknowledgements that were rejected.")
	dropped := m.vec("sekali_queue_dropped_records_total",
		"Records that queues dropped without a dead letter. `cause` is `rejected`, `delivery_limit`, `retention` or "+
			"`compaction`. The log has the group and the offsets.", "cause")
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
	all := <-listed

	var available, acquired, staged, dead int64
	for _, q := range all {
		for _, p := range q.Partitions {
			available += p.Available
			acquired += p.Acquired
			staged += p.Staged
			dead += p.Dead
		}
	}

	out.Gauge(c.count, float64(len(all)))
	out.Gauge(c.records, float64(available), "available")
	out.Gauge(c.records, float64(acquired), "locked")
	out.Gauge(c.records, float64(staged), "claimed")
	out.Gauge(c.records, float64(dead), "dead")

	// Only the queues with the most lag get the queueFigures.
	measured := c.unread.MeasureQueues(all)
	backlogs, byID := sumByQueue(measured.Parts), map[string]share.Queue{}
	var lags []figure
	for _, q := range all {
		lags = append(lags, figure{q.Group, float64(backlogs[q.Group].Lag)})
		byID[q.Group] = q
	}

	var shown []share.Queue
	for _, f := range largest(lags) {
		shown = append(shown, byID[f.id])
	}

	// Each may wait for a second, and a scrape has no time for one after the other.
	var dating sync.WaitGroup
	var counts []int64
	dating.Go(func() { measured.Date(context.Background()) })
	dating.Go(func() { counts = measured.CountDue(context.Background()) })
	c.queues.Date(context.Background(), shown...)
	dating.Wait()

	backlogs = sumByQueue(measured.Parts)
	for _, q := range shown {
		out.Gauge(c.lag, float64(backlogs[q.Group].Lag), labelText(q.Group))
		c.showFigures(out, q)
	}

	var due, ages, used []figure
	for i, q := range all {
		if counts[i] != duecount.Unknown {
			due = append(due, figure{q.Group, float64(counts[i])})
		}
		if b := backlogs[q.Group]; b.Age > 0 || !b.unknown {
			ages = append(ages, figure{q.Group, b.Age.Seconds()})
			used = append(used, figure{q.Group, b.Used})
		}
	}
	showLargest(out, c.due, due)
	showLargest(out, c.dueAge, ages)
	showLargest(out, retentionUsed, used)
	showCauses(out, measured.Parts)
}

// sumByQueue also counts a paused queue, whose records may still outlast their retention.
func sumByQueue(all []unread.GroupBacklog) map[string]groupBacklog {
	sums := map[string]groupBacklog{}
	for _, at := range all {
		sum := sums[at.Group]
		sum.Add(at.Alarming())
		sum.unknown = sum.unknown || at.Unknown
		sums[at.Group] = sum
	}
	return sums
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
			s.ageMs = max(s.ageMs, c.clk.Wall()-p.OldestMs, 0)
		} else if p.OldestMs < 0 && s.ageMs == 0 {
			s.ageMs = -1
		}
	}

	for i, f := range queueFigures {
		if value := f.of(&s); value >= 0 { // an unknown figure has no series
			out.Gauge(c.figures[i], value, labelText(q.Group))
		}
	}
}
