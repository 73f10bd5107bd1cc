package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/changes"
)

// A connection is the api.Caller of its requests.

func (c *conn) Remote() string           { return c.remote }
func (c *conn) Listener() string         { return c.lis.cfg.Name }
func (c *conn) InProcess() bool          { return c.lis.inProcess }
func (c *conn) Reserved() bool           { return c.reserved }
func (c *conn) Librdkafka() bool         { return c.librdkafka.Load() }
func (c *conn) Java() bool               { return c.software == "apache-kafka-java" }
func (c *conn) FranzGo() bool            { return c.software == "kgo" }
func (c *conn) Front() bool              { return c.front.Load() }
func (c *conn) Own() bool                { return c.front.Load() || c.software == "sekali" }
func (c *conn) Context() context.Context { return c.ctx }

// connRequest is a request with its connection and the slot of its response.
type connRequest struct {
	api.Request
	conn   *conn
	slot   *slot
	change changes.Pending
}

func newConnRequest(c *conn, p *pending) *connRequest {
	r := &connRequest{conn: c, slot: p.slot}
	r.Request = api.Request{Header: p.slot.hdr, Msg: p.msg, Caller: c, Topology: c.s.topology, Quota: p.quota,
		Responder: r}
	return r
}

// Respond implements api.Responder.
func (r *connRequest) Respond(resp kmsg.Response) {
	if !r.change.End(resp) {
		r.send(resp)
		return
	}

	go func() { // the caller must not block
		r.conn.s.audit.Flush()
		r.send(resp)
	}()
}

func (r *connRequest) send(resp kmsg.Response) {
	r.noteErrors(resp)
	r.slot.msg, r.slot.hangup = resp, resp == nil
	r.conn.complete(r.slot)
	r.conn.signal()
}
