package prom

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"sekali/internal/metrics/metricstest"
	"sekali/internal/metrics/series"
)

type collectorFunc func(series.Sink)

func (f collectorFunc) Collect(out series.Sink) { f(out) }

func TestSeriesAreExported(t *testing.T) {
	r := Registry{prometheus.NewRegistry()}
	r.Counters(series.NewDesc("plain_total", "")).WithLabelValues().Add(2)
	r.Counters(series.NewDesc("two_total", "", "b", "a")).WithLabelValues("x", "y").Inc()
	r.Histograms(series.NewDesc("h", ""), series.ExponentialBuckets(1, 4, 2)).WithLabelValues().Observe(3)
	r.Watch(collectorFunc(func(out series.Sink) {
		level := series.NewDesc("level", "", "of")
		out.Gauge(level, 5, "x")
		out.Gauge(level, 6, "y")
		out.Counter(series.NewDesc("read_total", ""), 7)
	}))
	want := map[string]float64{
		"plain_total": 2, `two_total{a="y",b="x"}`: 1, `level{of="x"}`: 5, `level{of="y"}`: 6, "read_total": 7,
		`h_bucket{le="1"}`: 0, `h_bucket{le="4"}`: 1, `h_bucket{le="+Inf"}`: 1, "h_sum": 3, "h_count": 1,
	}
	if got := metricstest.Scrape(t, r); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRecordingDoesNotAllocate(t *testing.T) {
	for _, r := range []series.Registry{New(), series.Discard{}} {
		counters := r.Counters(series.NewDesc("c_total", "", "a", "b"))
		histograms := r.Histograms(series.NewDesc("h", "", "a"), []float64{1})
		if n := testing.AllocsPerRun(100, func() {
			counters.WithLabelValues("x", "y").Inc()
			histograms.WithLabelValues("x").Observe(1)
		}); n != 0 {
			t.Errorf("%T: %v allocations", r, n)
		}
	}
}
