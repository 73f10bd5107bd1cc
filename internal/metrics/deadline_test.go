package metrics

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"sekali/internal/clock"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/metrics/prom"

	"github.com/prometheus/client_golang/prometheus"
)

// Any number of scrapes share one stalled collection and its deadline; the series is back once the stall ends.
func TestStalledCollectorIsCalledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stalled = `sekali_collector_stalled{collector="slow"}`
		var calls atomic.Int32
		m := &Metrics{reg: prom.Registry{Registry: prometheus.NewRegistry()}}
		clk, free := clock.Real(), make(chan struct{})
		m.counter("other_total", "Never blocks.").Inc()
		m.registerDeadlined("slow", sampler(func(out samples) {
			n := calls.Add(1)
			<-free
			out.gauge("slow", "", int64(n))
		}), clk)
		for range 20 {
			if got := metricstest.Scrape(t, m.reg); len(got) != 2 || got[stalled] != 1 || got["other_total"] != 1 {
				t.Errorf("during the stall: %v", got)
			}
		}
		if calls.Load() != 1 || clk.Mono() != collectMax {
			t.Errorf("20 scrapes made %d calls and took %v", calls.Load(), clk.Mono())
		}
		close(free)
		synctest.Wait()
		if got := metricstest.Scrape(t, m.reg); len(got) != 3 || got[stalled] != 0 || got["slow"] != 2 {
			t.Errorf("after the stall: %v", got)
		}
	})
}
