package metrics

import (
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/metrics/series"
)

// collectMax is how long a scrape waits for a collector. It is well below Prometheus' default timeout of 10 s.
const collectMax = 2 * time.Second

var collectorStalled = series.NewDesc("sekali_collector_stalled",
	"1 if a collector's metrics are missing from the scrape, because it did not respond within "+collectMax.String()+
		". A stalled write causes that, so look at the disk if it stays 1.",
	"collector")

// deadlined wraps a collector that a stalled write can block. A scrape gets all of its series or, after collectMax,
// none, and sekali_collector_stalled says which. At most one collection runs at a time; later scrapes share it and
// its deadline, so a stall costs one goroutine however often the node is scraped.
type deadlined struct {
	inner series.Collector
	clk   clock.Clock
	name  string

	mu      sync.Mutex
	running *collection
}

// collection is one run of the inner collector.
type collection struct {
	deadline time.Duration   // monotonic
	done     chan struct{}   // closed when samples is complete
	samples  []series.Sample // read only after done
}

// registerDeadlined registers a collector that may block; name is its label in sekali_collector_stalled.
func (m *Metrics) registerDeadlined(name string, c series.Collector, clk clock.Clock) {
	m.reg.Watch(&deadlined{inner: c, clk: clk, name: name})
}

// Collect implements series.Collector.
func (d *deadlined) Collect(out series.Sink) {
	c, stalled := d.join(), 0.0
	if clock.SleepUnless(d.clk, c.deadline-d.clk.Mono(), c.done) {
		stalled = 1
	} else {
		for _, s := range c.samples {
			out(s)
		}
	}
	out.Gauge(collectorStalled, stalled, d.name)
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
	d.inner.Collect(func(s series.Sample) { c.samples = append(c.samples, s) })
	d.mu.Lock()
	d.running = nil
	d.mu.Unlock()
	close(c.done)
}
