// Package series is the border between what a node measures and the library that exports it. It has no dependencies, so
// a node can run in a program that does not link that library.
package series

import "net/http"

// Registry holds the series of one node. Any goroutine may call any method.
type Registry interface {
	// Counters registers a family of counters.
	Counters(d *Desc) Vec[Counter]
	// Histograms registers a family of histograms with these upper bounds.
	Histograms(d *Desc, buckets []float64) Vec[Histogram]
	// Watch registers a collector, which is called at each scrape.
	Watch(c Collector)
	// Route adds /metrics and /debug/pprof/ to the mux of an admin port. It is called at most once.
	Route(mux *http.ServeMux)
}

// Desc describes a family of series.
type Desc struct {
	Name, Help string
	Labels     []string
}

// NewDesc returns the description of a family whose series differ in these labels.
func NewDesc(name, help string, labels ...string) *Desc { return &Desc{name, help, labels} }

// Counter is a value that only rises.
type Counter interface {
	Inc()
	Add(float64)
}

// Histogram counts observations in buckets.
type Histogram interface{ Observe(float64) }

// LabelValues has a value for each label of a Vec, which has two at most. Unlike a slice, it is passed through a
// function value without an allocation.
type LabelValues [2]string

// Vec finds a series of a family, and creates it on first use.
type Vec[T any] func(LabelValues) T

// WithLabelValues returns the series that has these values, in the order of the family's labels.
func (v Vec[T]) WithLabelValues(values ...string) T {
	var fixed LabelValues
	copy(fixed[:], values)
	return v(fixed)
}

// ExponentialBuckets returns n bounds from first on, each factor times the one before.
func ExponentialBuckets(first, factor float64, n int) []float64 {
	bounds := make([]float64, n)
	for i := range bounds {
		bounds[i] = first
		first *= factor
	}
	return bounds
}

// Collector reads values at the time of a scrape.
type Collector interface {
	// Collect calls out for each sample, from one goroutine at a time and not after it has returned.
	Collect(out Sink)
}

// Sample is the present value of one series.
type Sample struct {
	Desc      *Desc
	IsCounter bool // else a gauge
	Value     float64
	Labels    []string // the values of Desc.Labels; the receiver may keep them
}

// Sink receives the samples of a collector.
type Sink func(Sample)

// Gauge sends the value of a gauge.
func (out Sink) Gauge(d *Desc, v float64, labels ...string) { out(Sample{d, false, v, labels}) }

// Counter sends the value of a counter.
func (out Sink) Counter(d *Desc, v float64, labels ...string) { out(Sample{d, true, v, labels}) }
