// Package prom exports a node's series with the Prometheus client, and serves Go's profiles beside them. Linking it
// adds /debug/vars and /debug/pprof/ to http.DefaultServeMux, so nothing that package sekali links may import it.
package prom

import (
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"sekali/internal/metrics/series"
)

// Registry implements series.Registry. Its counters and histograms are those of the client, without a wrapper.
type Registry struct{ *prometheus.Registry }

// New returns a registry that also shows the Go runtime and the process.
func New() series.Registry {
	r := Registry{prometheus.NewRegistry()}
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Counters implements series.Registry.
func (r Registry) Counters(d *series.Desc) series.Vec[series.Counter] {
	v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: d.Name, Help: d.Help}, d.Labels)
	r.MustRegister(v)
	return func(values series.LabelValues) series.Counter { return v.WithLabelValues(values[:len(d.Labels)]...) }
}

// Histograms implements series.Registry.
func (r Registry) Histograms(d *series.Desc, buckets []float64) series.Vec[series.Histogram] {
	v := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: d.Name, Help: d.Help, Buckets: buckets}, d.Labels)
	r.MustRegister(v)
	return func(values series.LabelValues) series.Histogram { return v.WithLabelValues(values[:len(d.Labels)]...) }
}

// Watch implements series.Registry.
func (r Registry) Watch(c series.Collector) { r.MustRegister(&collector{c}) }

// Route implements series.Registry. It leaves out pprof.Cmdline, because a command line can hold passwords.
func (r Registry) Route(mux *http.ServeMux) {
	mux.Handle("GET /metrics", promhttp.HandlerFor(r.Registry, promhttp.HandlerOpts{Registry: r.Registry}))
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("POST /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
}

type collector struct{ inner series.Collector }

// Describe implements prometheus.Collector. Describing nothing leaves the checks to the scrape.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	descs := map[*series.Desc]*prometheus.Desc{} // a family may have a series for each partition
	c.inner.Collect(func(s series.Sample) {
		d := descs[s.Desc]
		if d == nil {
			d = prometheus.NewDesc(s.Desc.Name, s.Desc.Help, s.Desc.Labels, nil)
			descs[s.Desc] = d
		}

		kind := prometheus.GaugeValue
		if s.IsCounter {
			kind = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(d, kind, s.Value, s.Labels...)
	})
}
