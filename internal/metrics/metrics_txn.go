package metrics

import (
	"log/slog"
	"time"

	"sekali/coord"
	"sekali/internal/clock"
	"sekali/internal/group"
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
		"Duration of an EndTxn request that commits, including the fsyncs of the decision and the markers. The "+
			"histogram's count is the number of commits. If its high percentiles rise, check the fsync time.")
	t.aborted = m.vec("sekali_transactions_aborted_total",
		"Aborted transactions. `cause` is `client` if the producer asked for the abort, `timeout` after "+
			"`transaction.timeout.ms`, and `fence` if another producer started with the same transactional id.", "cause")
	for i, cause := range abortCauses {
		t.byCause[i] = t.aborted.WithLabelValues(cause)
	}
	t.fenced = m.counter("sekali_producers_fenced_total",
		"Requests that were rejected because a newer producer has their transactional id. This should rise only "+
			"when a client restarts.")
	t.busy = m.counter("sekali_transactions_busy_total",
		"`CONCURRENT_TRANSACTIONS` responses, which clients retry: the id's last transaction was still ending. Look "+
			"into it above 5 % of the AddPartitionsToTxn requests.")
	t.markerRetries = m.counter("sekali_transaction_marker_retries_total",
		"Transaction markers that could not be written and were sent again. If this rises, look at the disk.")
	t.markerGone = m.counter("sekali_transaction_markers_fenced_total",
		"Transaction markers that were dropped because the partition knows a newer epoch of the producer. If this "+
			"rises, read the log and look at the disk.")
	t.failed = m.counter("sekali_transaction_log_failures_total",
		"Times that a partition of the transaction log went offline. Its transactional ids are not served until it "+
			"is back.")
	t.full = m.vec("sekali_coordinator_full_total",
		"Requests that were rejected because the coordinator had reached `"+m.groupBytesSetting+"` or `"+
			m.txnBytesSetting+"`.", "of")

	t.rebalances = m.reg.Histograms(series.NewDesc("sekali_group_rebalance_seconds",
		"Duration of a group's rebalance. The histogram's count is the number of rebalances.",
		"type"), rebalanceBuckets)
	t.expired = m.vec("sekali_group_sessions_expired_total",
		"Members that were removed from their groups because their session expired. If rebalances rise too, the "+
			"members are too slow for `max.poll.interval.ms` or for their session timeout.", "type")
	for _, kind := range []string{group.TypeClassic, group.TypeConsumer} {
		t.rebalances.WithLabelValues(kind)
		t.expired.WithLabelValues(kind)
	}
	committed := m.vec("sekali_group_offsets_committed_total",
		"Offsets that groups have committed. With `transactional` `true`, an offset is pending until its "+
			"transaction ends.", "transactional")
	t.committedPlain, t.committedTxn = committed.WithLabelValues("false"), committed.WithLabelValues("true")
	settled := m.vec("sekali_group_offsets_settled_total",
		"Pending offsets whose transaction has ended, with the `outcome` `commit` or `abort`. If transactional "+
			"offsets are committed and this does not follow, a transaction hangs.", "outcome")
	t.settledCommit, t.settledAbort = settled.WithLabelValues("commit"), settled.WithLabelValues("abort")
	t.offsetsExpired = m.counter("sekali_group_offsets_expired_total",
		"Committed offsets that have expired, by a client's own retention time or because memory ran short.")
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
		Evicted: func(id string, offsets int) {
			warn("the longest idle group was removed to make room; a consumer that returns may repeat or skip records",
				"group", id[:min(len(id), labelTextMax)], "offsets", offsets, "setting", m.groupBytesSetting)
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
	m.gauge("sekali_coordinator_bytes",
		"Estimated memory that the coordinator uses for `groups` or for `transactions`. Act when it nears its "+
			"limit.", kept, "of", of)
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
	"Transactional ids, by the state of their last transaction. If ids stay in `PrepareCommit` or "+
		"`PrepareAbort`, their markers cannot be written.", "state")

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
