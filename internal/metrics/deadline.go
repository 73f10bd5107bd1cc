package metrics

import (
	"sync"
	"time"

	"sekali/internal/clock"

	"github.com/prometheus/client_golang/prometheus"
)

// collectMax is how long a scrape waits for a collector. It is well below Prometheus' default timeout of 10 s.
const collectMax = 2 * time.Second

// deadlined wraps a collector that a stalled write can block. A scrape gets all of its series or, after collectMax,
// none, and sekali_collector_stalled says which. At most one collection runs at a time; later scrapes share it and
// its deadline, so a stall costs two goroutines however often the node is scraped.
type deadlined struct {
	inner   prometheus.Collector
	clk     clock.Clock
	stalled *prometheus.Desc

	mu      sync.Mutex
	running *collection
}

// collection is one run of the inner collector.
type collection struct {
	deadline time.Duration       // monotonic
	done     chan struct{}       // closed when series is complete
	series   []prometheus.Metric // read only after done
}

// registerDeadlined registers a collector that may block; name is its label in sekali_collector_stalled. The
// collector must compute its values in Collect.
func (m *Metrics) registerDeadlined(name string, c prometheus.Collector, clk clock.Clock) {
	m.reg.MustRegister(&deadlined{inner: c, clk: clk, stalled: prometheus.NewDesc("sekali_collector_stalled",
		"1 if the series of this collector are missing because it did not respond within "+collectMax.String()+".",
		nil, prometheus.Labels{"collector": name})})
}

// Describe implements prometheus.Collector.
func (d *deadlined) Describe(ch chan<- *prometheus.Desc) {
	d.inner.Describe(ch)
	ch <- d.stalled
}

// Collect implements prometheus.Collector.
func (d *deadlined) Collect(ch chan<- prometheus.Metric) {
	c, stalled := d.join(), 0.0
	if clock.SleepUnless(d.clk, c.deadline-d.clk.Mono(), c.done) {
		stalled = 1
	} else {
		for _, m := range c.series {
			ch <- m
		}
	}
	ch <- prometheus.MustNewConstMetric(d.stalled, prometheus.GaugeValue, stalled)
}

// join returns the running collection, and starts one if there is none.
func (d *deadlined) join() *collection {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running == nil {
		d.running = &collection{deadline: d.clk.Mono() + collectMax, done: make(chan struct{})}
		go d.run(d.running)
	}
	return d.running
}

func (d *deadlined) run(c *collection) {
	ch := make(chan prometheus.Metric)
	go func() {
		defer close(ch)
		d.inner.Collect(ch)
	}()
	for m := range ch {
		c.series = append(c.series, m)
	}
	d.mu.Lock()
	d.running = nil
	d.mu.Unlock()
	close(c.done)
}

// eagerGauge is a gauge that is computed in Collect. A prometheus.GaugeFunc is computed later, outside the deadline.
type eagerGauge struct {
	desc  *prometheus.Desc
	value func() float64
}

// Describe implements prometheus.Collector.
func (g eagerGauge) Describe(ch chan<- *prometheus.Desc) { ch <- g.desc }

// Collect implements prometheus.Collector.
func (g eagerGauge) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, g.value())
}
