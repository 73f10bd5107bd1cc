// Package metricstest reads metrics in tests.
package metricstest

import (
	"bufio"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"sekali/internal/metrics/series"
)

// Gatherer returns the Prometheus registry behind reg.
func Gatherer(t *testing.T, reg series.Registry) prometheus.Gatherer {
	t.Helper()
	g, ok := reg.(prometheus.Gatherer)
	if !ok {
		t.Fatalf("a %T keeps no metrics", reg)
	}
	return g
}

// Scrape returns the samples of a registry by their names in text form.
func Scrape(t *testing.T, reg series.Registry) map[string]float64 {
	t.Helper()
	rec := httptest.NewRecorder()
	handler := promhttp.HandlerFor(Gatherer(t, reg), promhttp.HandlerOpts{})
	handler.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if rec.Code != http.StatusOK {
		t.Fatalf("metrics: %d %s", rec.Code, rec.Body)
	}
	samples := map[string]float64{}
	for sc := bufio.NewScanner(rec.Body); sc.Scan(); {
		name, value, ok := strings.Cut(sc.Text(), "} ")
		if ok {
			name += "}"
		} else if name, value, ok = strings.Cut(sc.Text(), " "); !ok {
			continue
		}
		if v, err := strconv.ParseFloat(value, 64); err == nil && !strings.HasPrefix(name, "#") {
			samples[name] = v
		}
	}
	return samples
}
