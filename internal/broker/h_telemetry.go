package broker

import (
	"math"
	"time"

	"sekali/batch"
	"sekali/internal/idmap"
	"sekali/internal/telemetry"
	"sekali/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// claimedRecordsMax bounds the records that a batch counts for before it is validated.
const claimedRecordsMax = 1 << 20

// clientMetrics are the settings of KIP-714.
type clientMetrics struct {
	off        bool
	intervalMs int32
	seriesMax  int
}

func clientMetricsSettings() []Setting {
	return []Setting{
		unless("sekali.client.metrics.enable", "Ask producers for their retry and error rates (KIP-714).",
			func(c *Config) *bool { return &c.clientMetrics.off }),
		integer("sekali.client.metrics.interval.ms", "How often producers push those rates; the same on every node.",
			100, 3_600_000, func(c *Config) *int32 { return &c.clientMetrics.intervalMs }),
		integer("sekali.metrics.clients.max", "How many of the busiest client ids are exported as metrics.",
			0, math.MaxInt32, func(c *Config) *int { return &c.clientMetrics.seriesMax }),
	}
}

func (c *clientMetrics) fillZeros() {
	setDefault(&c.intervalMs, int32(telemetry.IntervalDefault.Milliseconds()))
}

func (s *Server) openTelemetry() {
	c := &s.cfg.clientMetrics
	s.clients = telemetry.New(s.clk, time.Duration(c.intervalMs)*time.Millisecond)
	s.metrics.WatchClients(s.clients, c.seriesMax)
}

// offered is how much of KIP-714 the connection's client is shown.
func (c *conn) offered() telemetry.Offer {
	if c.s.cfg.clientMetrics.off {
		return telemetry.Hidden
	}
	return telemetry.Offer(c.offer.Load())
}

// advertises reports whether ApiVersions lists a key that has a handler.
func (c *conn) advertises(key int16) bool {
	return c.offered() != telemetry.Hidden || key != wire.KeyGetTelemetrySubscriptions && key != wire.KeyPushTelemetry
}

func (c *conn) client(id string) telemetry.Client {
	who := c.who()
	return telemetry.Client{Principal: who.Name, ID: id, Host: who.Host}
}

// handleGetTelemetrySubscriptions returns the one subscription. A client that is not offered it gets an empty one, and
// pushes nothing.
func (s *Server) handleGetTelemetrySubscriptions(r *request) kmsg.Response {
	resp := s.clients.Subscribe(r.conn.client(r.hdr.ClientID), r.msg.(*kmsg.GetTelemetrySubscriptionsRequest))
	if r.conn.offered() != telemetry.Subscription {
		resp.RequestedMetrics = nil
	}
	return resp
}

func (s *Server) handlePushTelemetry(r *request) kmsg.Response {
	req := r.msg.(*kmsg.PushTelemetryRequest)
	resp := req.ResponseKind().(*kmsg.PushTelemetryResponse)
	if s.cfg.clientMetrics.off {
		resp.ErrorCode = kerr.UnknownSubscriptionID.Code
	} else {
		resp.ErrorCode = codeNumber(s.clients.Push(r.conn.client(r.hdr.ClientID), req))
	}
	return resp
}

// meterFor returns the connection's meter for a client id, under the execution turn.
func (c *conn) meterFor(id string) *telemetry.Meter {
	if client := c.client(id); !c.meter.Measures(client) {
		c.s.clients.Close(c.meter)
		c.meter = c.s.clients.Open(client)
	}
	return c.meter
}

// claimedRecords is the count in the header of a batch that may be invalid.
func claimedRecords(records []byte) int32 {
	if len(records) < batch.HeaderLen {
		return 1
	}
	return min(max(batch.View(records).Count(), 1), claimedRecordsMax)
}

// protected reports whether a retry of the batch would be recognised.
func protected(v batch.View, ids *idmap.Batch) bool {
	pid, _ := v.Producer()
	return pid >= 0 || ids != nil && ids.Missing == idmap.None
}

// countAppended counts a batch that the log has stored or recognised.
func (q *part) countAppended(v batch.View) {
	m, all := q.p.meter, int(v.Count())
	if q.out.Duplicate {
		m.DroppedBySequence(all)
		return
	}
	kept := keptRecords(v, &q.out)
	if m.Stored(kept, q.protected); kept < all {
		m.DroppedByID(all - kept)
	}
}

// countError counts a batch whose response has an error code.
func (q *part) countError(code int16) {
	if code == kerr.DuplicateSequenceNumber.Code {
		q.p.meter.DroppedBySequence(int(q.records))
	} else {
		q.p.meter.Rejected(int(q.records), code)
	}
}
