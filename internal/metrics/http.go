package metrics

import (
	"strconv"
	"time"

	"sekali/internal/metrics/series"
)

// AuthBasic is the mechanism of a login over HTTP.
const AuthBasic = "Basic"

// HTTP holds the metrics of the HTTP listeners.
type HTTP struct {
	requests series.Vec[series.Counter]
	seconds  series.Vec[series.Histogram]
}

// WatchHTTP registers them. It is called once, and only on a node with such a listener; streams must be safe for any
// goroutine.
func (m *Metrics) WatchHTTP(streams func() int64) *HTTP {
	h := &HTTP{
		requests: m.vec("sekali_http_requests_total", "HTTP requests that have ended, by route and status.",
			"route", "status"),
		seconds: m.reg.Histograms(series.NewDesc("sekali_http_request_seconds",
			"Duration of HTTP requests, including the wait of long polls and streams.", "route"),
			series.ExponentialBuckets(0.00025, 4, 10)),
	}
	m.authFailures.WithLabelValues(AuthBasic)
	m.gauge("sekali_http_streams", "Event streams and long polls that are open.", streams)
	return h
}

// Served counts one request.
func (h *HTTP) Served(route string, status int, took time.Duration) {
	h.requests.WithLabelValues(route, strconv.Itoa(status)).Inc()
	h.seconds.WithLabelValues(route).Observe(took.Seconds())
}
