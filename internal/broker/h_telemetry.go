package broker

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/broker/api"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/plog"
	"sekali/internal/wire"
)

// claimedRecordsMax bounds the records that a batch counts for before it is validated.
const claimedRecordsMax = 1 << 20

func (s *Server) openTelemetry() {
	c := s.cfg.ClientMetrics()
	s.clients = telemetry.New(s.clk, time.Duration(c.IntervalMs)*time.Millisecond)
	s.metrics.WatchClients(s.clients, c.SeriesMax)
}

// offered is how much of KIP-714 the connection's client is shown.
func (c *conn) offered() telemetry.Offer {
	if c.s.cfg.ClientMetrics().Off {
		return telemetry.Hidden
	}
	return telemetry.Offer(c.offer.Load())
}

// advertises reports whether ApiVersions lists a key that has a handler.
func (c *conn) advertises(key int16) bool {
	ofTelemetry := key == wire.KeyGetTelemetrySubscriptions || key == wire.KeyPushTelemetry
	return c.offered() != telemetry.Hidden || !ofTelemetry
}

// client has no principal before the login.
func (c *conn) client(id string) telemetry.Client {
	who := c.ident.Load()
	if who == nil {
		return telemetry.Client{ID: id, Host: c.ip}
	}
	return telemetry.Client{Principal: who.Name, ID: id, Host: who.Host}
}

// handleGetTelemetrySubscriptions returns the one subscription. A client that is not offered it gets an empty one, and
// pushes nothing.
func (s *Server) handleGetTelemetrySubscriptions(r *connRequest) kmsg.Response {
	resp := s.clients.Subscribe(r.conn.client(r.Header.ClientID), r.Msg.(*kmsg.GetTelemetrySubscriptionsRequest))
	if r.conn.offered() != telemetry.Subscription {
		resp.RequestedMetrics = nil
	}
	return resp
}

func (s *Server) handlePushTelemetry(r *connRequest) kmsg.Response {
	req := r.Msg.(*kmsg.PushTelemetryRequest)
	resp := req.ResponseKind().(*kmsg.PushTelemetryResponse)
	if s.cfg.ClientMetrics().Off {
		resp.ErrorCode = kerr.UnknownSubscriptionID.Code
	} else {
		resp.ErrorCode = api.CodeNumber(s.clients.Push(r.conn.client(r.Header.ClientID), req))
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
	return pid >= 0 || (ids != nil && ids.Missing == idmap.None)
}

// countAppended counts a batch that the log has stored or recognised.
func countAppended(m *telemetry.Meter, v batch.View, out *plog.AppendOut, protected bool) {
	all := int(v.Count())
	if out.Duplicate {
		m.DroppedBySequence(all)
		return
	}

	kept := keptRecords(v, out)
	m.Stored(kept, protected)
	if kept < all {
		conflicts := out.Drops.Conflicts()
		m.DroppedByID(all - kept - conflicts)
		m.DroppedConflicts(conflicts)
	}
}

// countError counts a batch whose response has an error code.
func (q *part) countError(code int16) {
	if code == kerr.DuplicateSequenceNumber.Code {
		q.p.meter.DroppedBySequence(int(q.records))
	} else {
		q.p.meter.Rejected(int(q.records))
		q.noteError()
	}
}
