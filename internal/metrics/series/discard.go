package series

import "net/http"

// NotLinked explains why a node that records into Discard has no metrics, and how to get them.
const NotLinked = `metrics and profiles are not linked into this program; add import _ "sekali/broker" to it`

// Discard is the Registry of a program that exports no metrics. It keeps nothing and calls no collector.
type Discard struct{}

// Counters implements Registry.
func (Discard) Counters(*Desc) Vec[Counter] { return func(LabelValues) Counter { return ignored{} } }

// Histograms implements Registry.
func (Discard) Histograms(*Desc, []float64) Vec[Histogram] {
	return func(LabelValues) Histogram { return ignored{} }
}

// Watch implements Registry.
func (Discard) Watch(Collector) {}

// Route implements Registry. The routes respond with 501 and NotLinked.
func (Discard) Route(mux *http.ServeMux) {
	explain := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, NotLinked, http.StatusNotImplemented) }
	mux.HandleFunc("GET /metrics", explain)
	mux.HandleFunc("GET /debug/pprof/", explain)
}

type ignored struct{}

func (ignored) Inc()            {}
func (ignored) Add(float64)     {}
func (ignored) Observe(float64) {}
