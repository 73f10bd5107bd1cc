package metrics

import (
	"fmt"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/metrics/metricstest"
	"sekali/internal/metrics/prom"
	"sekali/internal/storage/store"

	"github.com/prometheus/client_golang/prometheus"
)

// Above the bound the oldest are told one by one, and all of them are counted.
func TestOpenAgesAreBounded(t *testing.T) {
	clk := clock.NewSim(0)
	m := &Metrics{reg: prom.Registry{Registry: prometheus.NewRegistry()}}
	ages := m.WatchOpenAges(nil, clk)
	ages.held = map[store.TP]held{}
	for i := range int32(openSeriesMax + 50) {
		tp := store.TP{Topic: "t", Partition: i}
		ages.held[tp] = held{tp: tp, high: 1, since: time.Duration(i) * time.Second}
	}
	clk.Advance(time.Hour)
	got := metricstest.Scrape(t, m.reg)
	if len(got) != 2+2*openSeriesMax || got["sekali_transaction_open_partitions"] != openSeriesMax+50 {
		t.Errorf("%d series", len(got))
	}
	for i := range openSeriesMax {
		name := fmt.Sprintf(`sekali_partition_oldest_open_transaction_seconds{partition="%d",topic="t"}`, i)
		if got[name] != float64(3600-i) {
			t.Errorf("%s is %v", name, got[name])
		}
	}
}
