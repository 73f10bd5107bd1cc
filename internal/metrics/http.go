package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// AuthBasic is the mechanism of a login over HTTP.
const AuthBasic = "Basic"

// HTTP holds the metrics of the HTTP listeners.
type HTTP struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

// WatchHTTP registers them. It is called once, and only on a node with such a listener; streams must be safe for any
// goroutine.
func (m *Metrics) WatchHTTP(streams func() int64) *HTTP {
	h := &HTTP{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "sekali_http_requests_total", Help: "HTTP requests that have ended, by route and status.",
		}, []string{"route", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "sekali_http_request_seconds", Help: "Duration of HTTP requests, with the wait of long polls and streams.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 4, 10),
		}, []string{"route"}),
	}
	m.authFailures.WithLabelValues(AuthBasic)
	m.reg.MustRegister(h.requests, h.seconds, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "sekali_http_streams", Help: "Event streams and long polls that are open.",
	}, func() float64 { return float64(streams()) }))
	return h
}

// Served counts one request.
func (h *HTTP) Served(route string, status int, took time.Duration) {
	h.requests.WithLabelValues(route, strconv.Itoa(status)).Inc()
	h.seconds.WithLabelValues(route).Observe(took.Seconds())
}
