// Package metrics defines the series of a node: counters that its parts feed, and collectors that read the
// store and the coordinators at each scrape. It also logs the storage events that it counts.
package metrics

import (
	"sync/atomic"
	"time"

	"sekali/auth"
	"sekali/internal/metrics/series"
	"sekali/pidmap"
	"sekali/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Metrics holds every counter and histogram of a server and the registry that shows them. Its owner is the Server; any
// goroutine may call any method at any time, and no method blocks or allocates once its label is known.
type Metrics struct {
	reg series.Registry

	appendedBytes, appendedRecords, appendedBatches series.Counter

	duplicateWindow, duplicateOld series.Counter
	mismatches                    series.Counter
	outOfOrder, fenced, txnState  series.Counter
	evictedEarly, evictedIdle     series.Counter

	fsync, produce, fetch series.Histogram
	flushedBytes, rolled  series.Counter
	fetchedBytes          series.Counter
	followerBytes         series.Counter
	redirects             series.Counter
	faults                series.Vec[series.Counter]
	cutBytes, cutBatches  series.Counter

	cleanedRead, cleanedWritten, cleanedRecords series.Counter

	requests      [kmsg.MaxKey + 1]series.Counter
	produceErrors series.Vec[series.Counter]
	badRequests   series.Vec[series.Counter]
	authFailures  series.Vec[series.Counter]
	denials       series.Vec[series.Counter]
	panics        series.Counter
	connections   atomic.Int64
	accepted      series.Counter
	refused       series.Vec[series.Counter]

	txns txnMetrics

	groupBytesSetting, txnBytesSetting string

	deadLetters, deadLetterFailures series.Counter
}

// BadReason says why bytes from the wire were no request that could be served.
type BadReason string

// The reasons told by sekali_bad_requests_total.
const (
	BadFrame   BadReason = "frame"   // length negative, zero or above the limit of its key
	BadHeader  BadReason = "header"  // request header does not parse
	BadVersion BadReason = "version" // key or version that is not advertised
	BadBody    BadReason = "body"    // body does not parse, or a count exceeds what is left
	BadRecords BadReason = "records" // records of a Produce refused by validation
	BadLogin   BadReason = "login"   // before a login, or after it had expired
)

// Refusal says why a connection was not kept.
type Refusal string

// The reasons told by sekali_connections_refused_total.
const (
	RefusedTotal Refusal = "max.connections"
	RefusedPerIP Refusal = "max.connections.per.ip"
	RefusedFiles Refusal = "open files"
)

// latencyBuckets run from 100 µs to 6.6 s, each twice the one before.
var latencyBuckets = series.ExponentialBuckets(100e-6, 2, 17)

// New returns metrics over a registry of their own.
// The arguments name the settings that limit what the coordinators keep, for help texts and warnings.
func New(reg series.Registry, groupBytesSetting, txnBytesSetting string) *Metrics {
	m := &Metrics{reg: reg, groupBytesSetting: groupBytesSetting, txnBytesSetting: txnBytesSetting}
	m.registerLog()
	m.registerWire()
	m.registerTxns()
	return m
}

// Registry holds all series.
func (m *Metrics) Registry() series.Registry { return m.reg }

// Fault counts a failed operation on storage.
func (m *Metrics) Fault(op string) { m.faults.WithLabelValues(op).Inc() }

func (m *Metrics) counter(name, help string) series.Counter {
	return m.vec(name, help).WithLabelValues()
}

func (m *Metrics) vec(name, help string, labels ...string) series.Vec[series.Counter] {
	return m.reg.Counters(series.NewDesc(name, help, labels...))
}

func (m *Metrics) histogram(name, help string) series.Histogram {
	return m.reg.Histograms(series.NewDesc(name, help), latencyBuckets).WithLabelValues()
}

// gauge registers a gauge that is read at each scrape; value must not block.
func (m *Metrics) gauge(name, help string, value func() int64, labels ...string) {
	m.reg.Watch(sampler(func(s samples) { s.gauge(name, help, value(), labels...) }))
}

// registerLog makes the series about what is in the logs.
func (m *Metrics) registerLog() {
	m.appendedBytes = m.counter("sekali_appended_bytes_total", "Bytes of client batches written to logs.")
	m.appendedRecords = m.counter("sekali_appended_records_total", "Records of client batches written to logs.")
	m.appendedBatches = m.counter("sekali_appended_batches_total", "Client batches written to logs.")

	dup := m.vec("sekali_duplicates_dropped_total",
		"Batches not stored because they are stored already: found=window, among the last five of their producer; "+
			"found=old, proven by its sequence history.", "found")
	m.duplicateWindow, m.duplicateOld = dup.WithLabelValues("window"), dup.WithLabelValues("old")
	m.mismatches = m.counter("sekali_duplicates_mismatched_total",
		"Duplicates whose bytes differ from the batch stored under their sequence numbers: no retry, a number used twice.")
	refused := m.vec("sekali_batches_refused_total",
		"Batches refused by producer state: out_of_order (error 45), fenced (47), txn_state (48 or 120).", "reason")
	m.outOfOrder, m.fenced = refused.WithLabelValues("out_of_order"), refused.WithLabelValues("fenced")
	m.txnState = refused.WithLabelValues("txn_state")
	evicted := m.vec("sekali_producers_evicted_total",
		"Producers forgotten because a partition reached its cap: early=true, idle for less than 24 hours.", "early")
	m.evictedEarly, m.evictedIdle = evicted.WithLabelValues("true"), evicted.WithLabelValues("false")

	m.fsync = m.histogram("sekali_fsync_seconds", "Duration of one flush of a log to its device.")
	m.flushedBytes = m.counter("sekali_flushed_bytes_total", "Bytes of logs made durable by flushes.")
	m.rolled = m.counter("sekali_segments_rolled_total", "Segments begun after the first of their log.")
	m.faults = m.vec("sekali_storage_faults_total", "Failed operations on storage.", "op")
	for _, op := range []string{"append", "marker", "flush", "roll", "read", "index", "checkpoint",
		"compaction", "checksum"} {
		m.faults.WithLabelValues(op) // a series that begins above 0 hides its first increase from Prometheus
	}
	m.cutBytes = m.counter("sekali_recovery_cut_bytes_total",
		"Bytes at or above the durable mark that recovery removed, since the process began.")
	m.cutBatches = m.counter("sekali_recovery_cut_batches_total",
		"Whole batches among the bytes that recovery removed, since the process began.")
	m.cleanedRead = m.counter("sekali_compaction_read_bytes_total", "Bytes that compaction read.")
	m.cleanedWritten = m.counter("sekali_compaction_written_bytes_total", "Bytes that compaction wrote.")
	m.cleanedRecords = m.counter("sekali_compaction_removed_records_total",
		"Records and transaction markers that compaction removed.")
}

// registerWire makes the series about connections and requests.
func (m *Metrics) registerWire() {
	m.produce = m.histogram("sekali_produce_seconds",
		"Time from a Produce request being read to its answer being ready; waiting for the flush included.")
	m.produceErrors = m.vec("sekali_produce_errors_total",
		"Partitions of Produce requests answered with an error, by its protocol name.", "error")
	for _, e := range []*kerr.Error{kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.InvalidTxnState,
		kerr.TransactionAbortable, kerr.KafkaStorageError, kerr.RequestTimedOut, kerr.NotEnoughReplicas,
		kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage, kerr.UnknownTopicOrPartition} {
		m.produceErrors.WithLabelValues(e.Message)
	}
	m.fetch = m.histogram("sekali_fetch_seconds",
		"Time from a Fetch request being read to its answer being ready; waiting for data included.")
	m.fetchedBytes = m.counter("sekali_fetched_bytes_total", "Bytes of batches handed out in Fetch answers.")
	m.followerBytes = m.counter("sekali_follower_fetched_bytes_total", "Fetched bytes that were served as a follower.")
	m.redirects = m.counter("sekali_fetch_redirects_total", "Times that a consumer was sent to a follower in its rack.")

	requests := m.vec("sekali_requests_total", "Requests decoded, by API.", "api")
	for _, r := range wire.Versions() {
		m.requests[r.Key] = requests.WithLabelValues(kmsg.NameForKey(r.Key))
	}
	m.badRequests = m.vec("sekali_bad_requests_total", "Requests that could not be served as sent, by reason.", "reason")
	for _, r := range []BadReason{BadFrame, BadHeader, BadVersion, BadBody, BadRecords, BadLogin} {
		m.badRequests.WithLabelValues(string(r))
	}
	m.authFailures = m.vec("sekali_authentication_failures_total",
		"Logins and TLS handshakes that failed, by mechanism.", "mechanism")
	for _, name := range append([]string{AuthTLS}, auth.Mechanisms...) {
		m.authFailures.WithLabelValues(name)
	}
	m.denials = m.vec("sekali_authorization_denials_total", "What somebody asked for and may not do, by operation.",
		"operation")
	m.panics = m.counter("sekali_request_panics_total",
		"Requests whose handling broke an invariant; each cost its connection.")
	m.gauge("sekali_connections", "Client connections open now.", m.connections.Load)
	m.accepted = m.counter("sekali_connections_accepted_total", "Client connections accepted and kept.")
	m.refused = m.vec("sekali_connections_refused_total",
		"Client connections closed at once because a limit was reached, by the setting of the limit.", "limit")
	for _, r := range []Refusal{RefusedTotal, RefusedPerIP, RefusedFiles, RefusedRate} {
		m.refused.WithLabelValues(string(r))
	}
}

// Appended counts one batch of a client that was written to a log; duplicates do not count.
func (m *Metrics) Appended(bytes, records int) {
	m.appendedBytes.Add(float64(bytes))
	m.appendedRecords.Add(float64(records))
	m.appendedBatches.Inc()
}

// Mismatched counts a duplicate whose bytes are not those that were stored.
func (m *Metrics) Mismatched() { m.mismatches.Inc() }

// ProduceLatency counts one answered Produce request, d after it was read.
func (m *Metrics) ProduceLatency(d time.Duration) { m.produce.Observe(d.Seconds()) }

// ProduceError counts one partition of a Produce request that was answered with an error code.
func (m *Metrics) ProduceError(code int16) { m.produceErrors.WithLabelValues(codeName(code)).Inc() }

// FetchLatency counts one answered Fetch request, d after it was read.
func (m *Metrics) FetchLatency(d time.Duration) { m.fetch.Observe(d.Seconds()) }

// FetchedFromFollower counts the part of the fetched bytes that the node served as a follower.
func (m *Metrics) FetchedFromFollower(bytes int) { m.followerBytes.Add(float64(bytes)) }

// FetchRedirected counts a partition whose consumer was sent to a follower.
func (m *Metrics) FetchRedirected() { m.redirects.Add(1) }

// Fetched counts bytes of batches handed out in a Fetch answer.
func (m *Metrics) Fetched(bytes int) { m.fetchedBytes.Add(float64(bytes)) }

// Panicked counts a request whose handling broke an invariant and cost its connection.
func (m *Metrics) Panicked() { m.panics.Inc() }

// codeName is the protocol's name of an error code, one of a bounded set.
func codeName(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil {
		return e.Message
	}
	return "NONE"
}

// Request counts one decoded request of an advertised key.
func (m *Metrics) Request(key int16) {
	if key >= 0 && int(key) < len(m.requests) && m.requests[key] != nil {
		m.requests[key].Inc()
	}
}

// BadRequest counts bytes from the wire that could not be served.
func (m *Metrics) BadRequest(r BadReason) { m.badRequests.WithLabelValues(string(r)).Inc() }

// AuthTLS stands for a failed handshake where the mechanism of a login is told.
const AuthTLS = "TLS"

// AuthFailed counts a login that failed, or a TLS handshake.
func (m *Metrics) AuthFailed(mechanism string) { m.authFailures.WithLabelValues(mechanism).Inc() }

// Denied counts what somebody may not do.
func (m *Metrics) Denied(op auth.Operation) { m.denials.WithLabelValues(op.String()).Inc() }

// ConnOpened counts a connection that is kept; ConnClosed follows once for each.
func (m *Metrics) ConnOpened() {
	m.connections.Add(1)
	m.accepted.Inc()
}

// ConnClosed counts the end of a connection that was kept.
func (m *Metrics) ConnClosed() { m.connections.Add(-1) }

// ConnRefused counts a connection closed at once.
func (m *Metrics) ConnRefused(r Refusal) { m.refused.WithLabelValues(string(r)).Inc() }

// WatchInFlight shows what fn returns as the bytes of requests held now. It is called once, before the first scrape;
// fn must be safe for any goroutine.
func (m *Metrics) WatchInFlight(fn func() int64) {
	m.gauge("sekali_in_flight_bytes", "Bytes of requests charged to the in-flight budget now.", fn)
}

// rejected counts a batch that producer state refused. One that is not verified yet is a question to the coordinator;
// Unconfirmed counts it if the answer is no.
func (m *Metrics) rejected(v pidmap.Verdict) {
	switch v {
	case pidmap.OutOfOrder:
		m.outOfOrder.Inc()
	case pidmap.Fenced:
		m.fenced.Inc()
	case pidmap.TxnOpen:
		m.txnState.Inc()
	}
}

// Unconfirmed counts a batch that the coordinator did not let into its transaction.
func (m *Metrics) Unconfirmed() { m.txnState.Inc() }
