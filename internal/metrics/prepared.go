package metrics

import (
	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/metrics/series"
)

var (
	preparedCount = series.NewDesc("sekali_transactions_prepared",
		"Prepared transactions that this node coordinates.")
	preparedOldest = series.NewDesc("sekali_transaction_oldest_prepared_seconds",
		"Time since the oldest prepared transaction was prepared, or 0 if there is none. It counts on across "+
			"restarts. Above 60 s, the transaction's program is probably down, and consumers wait.")
)

// collectPrepared asks a coordinator for its prepared transactions.
func collectPrepared(out series.Sink, txns *coord.Coordinator, clk clock.Clock) {
	listed := make(chan []coord.Info, 1)
	txns.Prepared(func(all []coord.Info) { listed <- all })
	all, oldestMs := <-listed, int64(0)
	for i := range all {
		oldestMs = max(oldestMs, clk.Wall()-all[i].Prepared.SinceMs)
	}

	out.Gauge(preparedCount, float64(len(all)))
	out.Gauge(preparedOldest, float64(oldestMs)/1000)
}
