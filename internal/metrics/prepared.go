package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"sekali/coord"
	"sekali/internal/clock"
)

var (
	preparedCount = prometheus.NewDesc("sekali_transactions_prepared",
		"Prepared transactions that this node coordinates.", nil, nil)
	preparedOldest = prometheus.NewDesc("sekali_transaction_oldest_prepared_seconds",
		"Time since the oldest of them was prepared, across restarts; 0: there is none.", nil, nil)
)

// collectPrepared asks a coordinator for its prepared transactions.
func collectPrepared(ch chan<- prometheus.Metric, txns *coord.Coordinator, clk clock.Clock) {
	listed := make(chan []coord.Info, 1)
	txns.Prepared(func(all []coord.Info) { listed <- all })
	all, oldestMs := <-listed, int64(0)
	for i := range all {
		oldestMs = max(oldestMs, clk.Wall()-all[i].Prepared.SinceMs)
	}
	ch <- prometheus.MustNewConstMetric(preparedCount, prometheus.GaugeValue, float64(len(all)))
	ch <- prometheus.MustNewConstMetric(preparedOldest, prometheus.GaugeValue, float64(oldestMs)/1000)
}
