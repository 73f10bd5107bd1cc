// Package metrics defines the series of a node: counters that its parts feed, and collectors that read the
// store and the coordinators at each scrape. It also logs the storage events that it counts.
package metrics

import (
	"sync/atomic"
	"time"

	"sekali/internal/access/auth"
	"sekali/internal/metrics/series"
	"sekali/internal/wire"
	"sekali/pidmap"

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
	m.appendedBytes = m.counter("sekali_appended_bytes_total",
		"Bytes of client batches that were written to logs. Duplicate batches do not count.")
	m.appendedRecords = m.counter("sekali_appended_records_total",
		"Records of client batches that were written to logs. Duplicates do not count.")
	m.appendedBatches = m.counter("sekali_appended_batches_total",
		"Client batches that were written to logs. Duplicate batches do not count.")

	dup := m.vec("sekali_duplicates_dropped_total",
		"Retried batches that were recognised and not stored again. `found` is `window` for one of the producer's "+
			"last five batches, and `old` for an earlier batch. If this rises although no client retries, two programs "+
			"share a producer id.", "found")
	m.duplicateWindow, m.duplicateOld = dup.WithLabelValues("window"), dup.WithLabelValues("old")
	m.mismatches = m.counter("sekali_duplicates_mismatched_total",
		"Batches that were dropped as retries although their bytes differ from the stored batch. A producer has "+
			"used its sequence numbers twice, so this must stay 0.")
	refused := m.vec("sekali_batches_refused_total",
		"Batches that were rejected because of their producer's state. `out_of_order` is a gap in the sequence "+
			"numbers (error 45), `fenced` an old producer epoch (47), and `txn_state` a write outside an open "+
			"transaction (48 or 120).", "reason")
	m.outOfOrder, m.fenced = refused.WithLabelValues("out_of_order"), refused.WithLabelValues("fenced")
	m.txnState = refused.WithLabelValues("txn_state")
	evicted := m.vec("sekali_producers_evicted_total",
		"Producers that a partition forgot because it had reached `sekali.producers.max`. `early` is `true` if the "+
			"producer had been idle for less than 24 hours.", "early")
	m.evictedEarly, m.evictedIdle = evicted.WithLabelValues("true"), evicted.WithLabelValues("false")

	m.fsync = m.histogram("sekali_fsync_seconds",
		"Duration of each fsync that a log waited for. An fsync that several logs share counts once for each log. "+
			"Every `acks=all` write waits at least this long.")
	m.flushedBytes = m.counter("sekali_flushed_bytes_total", "Bytes of logs that fsyncs have made durable.")
	m.rolled = m.counter("sekali_segments_rolled_total",
		"Times that a log has closed its active segment and begun a new one.")
	m.faults = m.vec("sekali_storage_faults_total",
		"Failed operations on storage, such as writes and fsyncs. The `op` `checksum` counts corrupt records that "+
			"were found, and `restart at tier end` counts tiered logs that have lost their tail.", "op")
	for _, op := range []string{"append", "marker", "flush", "roll", "read", "index", "checkpoint",
		"compaction", "checksum"} {
		m.faults.WithLabelValues(op) // a series that begins above 0 hides its first increase from Prometheus
	}
	m.cutBytes = m.counter("sekali_recovery_cut_bytes_total",
		"Bytes that recovery has removed from the ends of logs since the process started. They were not known to be "+
			"durable.")
	m.cutBatches = m.counter("sekali_recovery_cut_batches_total",
		"Whole batches that recovery has removed from the ends of logs since the process started.")
	m.cleanedRead = m.counter("sekali_compaction_read_bytes_total",
		"Bytes that compaction has read. If this stalls while compacted topics grow, check `log.cleaner.enable`, "+
			"`min.cleanable.dirty.ratio` and the storage faults with the `op` `compaction`.")
	m.cleanedWritten = m.counter("sekali_compaction_written_bytes_total", "Bytes that compaction has written.")
	m.cleanedRecords = m.counter("sekali_compaction_removed_records_total",
		"Records and transaction markers that compaction has removed.")
}

// registerWire makes the series about connections and requests.
func (m *Metrics) registerWire() {
	m.produce = m.histogram("sekali_produce_seconds",
		"Time from reading a Produce request until its response is ready, including the wait for the fsync.")
	m.produceErrors = m.vec("sekali_produce_errors_total",
		"Partitions of Produce requests that got an error, by the error's name in the Kafka protocol.", "error")
	for _, e := range []*kerr.Error{kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.InvalidTxnState,
		kerr.TransactionAbortable, kerr.KafkaStorageError, kerr.RequestTimedOut, kerr.NotEnoughReplicas,
		kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage, kerr.UnknownTopicOrPartition} {
		m.produceErrors.WithLabelValues(e.Message)
	}
	m.fetch = m.histogram("sekali_fetch_seconds",
		"Time from reading a Fetch request until its response is ready, including the wait for data.")
	m.fetchedBytes = m.counter("sekali_fetched_bytes_total", "Bytes of batches that were sent in Fetch responses.")
	m.followerBytes = m.counter("sekali_follower_fetched_bytes_total",
		"Fetched bytes that this node served as a follower.")
	m.redirects = m.counter("sekali_fetch_redirects_total",
		"Times that a partition's consumer was sent to a follower in its rack. If this rises while no follower "+
			"serves any bytes, the clients may be unable to reach their rack's node.")

	requests := m.vec("sekali_requests_total", "Kafka requests that were decoded, by API.", "api")
	for _, r := range wire.Versions() {
		m.requests[r.Key] = requests.WithLabelValues(kmsg.NameForKey(r.Key))
	}
	m.badRequests = m.vec("sekali_bad_requests_total",
		"Invalid requests. The `reason` `records` is a batch that failed validation. The other reasons close the "+
			"connection: a bad `frame`, `header`, `version` or `body`, or a request without a valid `login`.", "reason")
	for _, r := range []BadReason{BadFrame, BadHeader, BadVersion, BadBody, BadRecords, BadLogin} {
		m.badRequests.WithLabelValues(string(r))
	}
	m.authFailures = m.vec("sekali_authentication_failures_total",
		"Failed logins and TLS handshakes. Logins over HTTP have the `mechanism` `Basic` or `Bearer`. Find the "+
			"client if this rises.", "mechanism")
	for _, name := range append([]string{AuthTLS}, auth.Mechanisms...) {
		m.authFailures.WithLabelValues(name)
	}
	m.denials = m.vec("sekali_authorization_denials_total",
		"Requests that ACLs denied, by operation. Find the client if this rises.",
		"operation")
	m.panics = m.counter("sekali_request_panics_total",
		"Requests whose handling panicked, which is a bug in sekali. Each closed its connection.")
	m.gauge("sekali_connections", "Client connections that are open now.", m.connections.Load)
	m.accepted = m.counter("sekali_connections_accepted_total",
		"Client connections that were accepted within the limits.")
	m.refused = m.vec("sekali_connections_refused_total",
		"Client connections that were closed because a limit was reached. `limit` names that limit.", "limit")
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
	m.gauge("sekali_in_flight_bytes",
		"Bytes of requests that are in memory now. At `queued.max.request.bytes`, the node pauses reading.", fn)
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
