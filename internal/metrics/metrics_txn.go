package metrics

import (
	"log/slog"
	"time"

	"sekali/coord"
	"sekali/group"
	"sekali/internal/clock"
	"sekali/internal/metrics/series"

	"github.com/twmb/franz-go/pkg/kerr"
)

// txnMetrics counts what coordinator and groups tell. Its owner is the metrics; any goroutine may call any method, and
// no method blocks.
type txnMetrics struct {
	commit                    series.Histogram
	aborted                   series.Vec[series.Counter]
	byCause                   [3]series.Counter
	fenced, busy              series.Counter
	markerRetries, markerGone series.Counter
	failed                    series.Counter
	full                      series.Vec[series.Counter]

	rebalances                  series.Vec[series.Histogram]
	expired                     series.Vec[series.Counter]
	committedPlain              series.Counter
	committedTxn                series.Counter
	settledCommit, settledAbort series.Counter
	offsetsExpired              series.Counter
}

// abortCauses are the values of the label cause, by coord.Cause.
var abortCauses = [...]string{coord.ByClient: "client", coord.ByTimeout: "timeout", coord.ByFence: "fence"}

// rebalanceBuckets run from 1 ms to 8.7 minutes, each twice the one before.
var rebalanceBuckets = series.ExponentialBuckets(1e-3, 2, 20)

// registerTxns makes the series about transactions and groups.
func (m *Metrics) registerTxns() {
	t := &m.txns
	t.commit = m.histogram("sekali_transaction_commit_seconds",
		"Time from an EndTxn that commits being read to its answer; its count is the number of commits answered.")
	t.aborted = m.vec("sekali_transactions_aborted_total",
		"Transactions aborted, once that is decided: cause=client, asked for; timeout, transaction.timeout.ms was over; "+
			"fence, another producer began with the same transactional id.", "cause")
	for i, cause := range abortCauses {
		t.byCause[i] = t.aborted.WithLabelValues(cause)
	}
	t.fenced = m.counter("sekali_producers_fenced_total",
		"Requests of transactional producers refused because a newer one has their transactional id.")
	t.busy = m.counter("sekali_transactions_busy_total",
		"Requests answered CONCURRENT_TRANSACTIONS (51): the id's last transaction was still being ended.")
	t.markerRetries = m.counter("sekali_transaction_marker_retries_total",
		"Markers that could not be written and are sent again.")
	t.markerGone = m.counter("sekali_transaction_markers_fenced_total",
		"Markers given up because the partition knows a newer epoch of the producer.")
	t.failed = m.counter("sekali_transaction_log_failures_total",
		"Times a partition of the transaction log went offline; its transactional ids are not served until it is back.")
	t.full = m.vec("sekali_coordinator_full_total",
		"Requests refused for "+m.groupBytesSetting+" or "+m.txnBytesSetting+".", "of")

	t.rebalances = m.reg.Histograms(series.NewDesc("sekali_group_rebalance_seconds",
		"Time a group took to rebalance; its count is the number of rebalances.", "type"), rebalanceBuckets)
	t.expired = m.vec("sekali_group_sessions_expired_total",
		"Members of groups removed because they were silent for their session timeout.", "type")
	for _, kind := range []string{group.TypeClassic, group.TypeConsumer} {
		t.rebalances.WithLabelValues(kind)
		t.expired.WithLabelValues(kind)
	}
	committed := m.vec("sekali_group_offsets_committed_total",
		"Offsets of groups committed: transactional=true, staged until their transaction is decided.", "transactional")
	t.committedPlain, t.committedTxn = committed.WithLabelValues("false"), committed.WithLabelValues("true")
	settled := m.vec("sekali_group_offsets_settled_total",
		"Staged offsets whose transaction was decided.", "outcome")
	t.settledCommit, t.settledAbort = settled.WithLabelValues("commit"), settled.WithLabelValues("abort")
	t.offsetsExpired = m.counter("sekali_group_offsets_expired_total",
		"Offsets forgotten after offsets.retention.minutes without a member.")
}

// TxnEvents is what the coordinator tells; warn logs what may come often, within bounds.
func (m *Metrics) TxnEvents(log *slog.Logger, warn func(msg string, args ...any)) coord.Events {
	t := &m.txns
	return coord.Events{
		Aborted: func(c coord.Cause) {
			if int(c) < len(t.byCause) {
				t.byCause[c].Inc()
			}
		},
		Full:      m.fullEvent(OfTxns, m.txnBytesSetting, warn),
		Fenced:    t.fenced.Inc,
		Busy:      t.busy.Inc,
		Committed: t.commit.Observe,
		Retried: func(tp coord.TP, err error) {
			t.markerRetries.Inc()
			warn("a transaction marker was not written and will be sent again",
				"topic", tp.Topic, "partition", tp.Partition, "err", err)
		},
		GaveUp: func(tp coord.TP, err error) {
			t.markerGone.Inc()
			warn("a transaction marker was given up", "topic", tp.Topic, "partition", tp.Partition, "err", err)
		},
		TimeoutFailed: func(txnID string, code *kerr.Error) {
			warn("a timed-out transaction could not be aborted and blocks read_committed consumers until a retry succeeds",
				"transactional_id", labelText(txnID), "err", code.Message,
				"help", "check free space and the storage faults of __transaction_state")
		},
		Failed: func(shard int, err error) {
			t.failed.Inc()
			log.Error("a partition of the transaction log is offline", "partition", shard, "err", err)
		},
		Skipped: func(shard int, offset int64, err error) {
			log.Warn("part of the transaction log was skipped", "partition", shard, "offset", offset, "err", err)
		},
	}
}

// GroupEvents is what the groups tell.
func (m *Metrics) GroupEvents(warn func(msg string, args ...any)) group.Events {
	t := &m.txns
	return group.Events{
		Rebalanced: func(kind string, took time.Duration, _ int) {
			t.rebalances.WithLabelValues(kind).Observe(took.Seconds())
		},
		Full:           m.fullEvent(OfGroups, m.groupBytesSetting, warn),
		SessionExpired: func(kind string) { t.expired.WithLabelValues(kind).Inc() },
		Committed: func(offsets int, transactional bool) {
			if transactional {
				t.committedTxn.Add(float64(offsets))
			} else {
				t.committedPlain.Add(float64(offsets))
			}
		},
		Settled: func(offsets int, commit bool) {
			if commit {
				t.settledCommit.Add(float64(offsets))
			} else {
				t.settledAbort.Add(float64(offsets))
			}
		},
		Expired: func(offsets int) { t.offsetsExpired.Add(float64(offsets)) },
		Limited: func(id, setting string) {
			warn("a group is too large, and its request was rejected", "group", id[:min(len(id), labelTextMax)],
				"limit", setting)
		},
		PlaceLost: func(id string, offsets int) {
			warn("offsets expired (offsets.retention.minutes); a consumer that returns may repeat or skip records",
				"group", id[:min(len(id), labelTextMax)], "offsets", offsets)
		},
	}
}

// The values of the label "of".
const (
	OfGroups = "groups"
	OfTxns   = "transactions"
)

// fullEvent counts and logs that a coordinator had no room for a request.
func (m *Metrics) fullEvent(of, setting string, warn func(msg string, args ...any)) func() {
	refused := m.txns.full.WithLabelValues(of)
	return func() {
		refused.Inc()
		warn("a request was refused: the coordinator keeps as much as it may", "setting", setting)
	}
}

// WatchKept shows what a coordinator keeps from now on; it is called once for each.
func (m *Metrics) WatchKept(of string, kept func() int64) {
	m.gauge("sekali_coordinator_bytes", "Bytes kept of groups and of transactional ids, about.", kept, "of", of)
}

// WatchTxns shows the transactional ids by state from now on; it is called once.
func (m *Metrics) WatchTxns(c *coord.Coordinator, clk clock.Clock) {
	m.registerDeadlined(OfTxns, &txnCollector{c, clk}, clk)
}

// txnCollector asks a coordinator at the time of a scrape. It implements series.Collector.
type txnCollector struct {
	txns *coord.Coordinator
	clk  clock.Clock
}

var txnStates = series.NewDesc("sekali_transactional_ids",
	"Transactional ids by the state of their last transaction.", "state")

// Collect implements series.Collector.
func (c *txnCollector) Collect(out series.Sink) {
	counted := make(chan coord.Counts, 1)
	c.txns.Count(func(n coord.Counts) { counted <- n })
	n := <-counted
	for state := coord.Empty; state <= coord.CompleteAbort; state++ {
		out.Gauge(txnStates, float64(n[state]), state.String())
	}
	collectPrepared(out, c.txns, c.clk)
}
