package broker

import (
	"sekali/auth"
	"sekali/internal/web/api"
	"sekali/store"
)

// writesTopic keeps the Idempotency-Keys of /v1/writes. To the store it is a topic like any other.
const writesTopic = api.WritesTopic

// newAPI makes the routes of the HTTP API.
func (s *Server) newAPI() *api.API {
	c := &s.cfg.HTTP
	return api.New(api.Config{
		Limits: api.Limits{
			RequestBytes: c.RequestBytesMax, ReadBytes: c.ReadBytesMax, Records: c.RecordsMax, Partitions: c.PartitionsMax,
			Streams: c.StreamsMax, Wait: c.WaitMax, Timeout: c.Timeout, IdempotencyMs: c.IdempotencyMs,
		},
		Front: s.front, Clock: s.clk, Pool: s.pool,
		Release: func(n int64) { s.budget.release(&charge{n: n}) },
		May: func(who auth.Principal, op auth.Operation, kind auth.ResourceType, name string) bool {
			if s.authorizer.May(who, op, kind, name) {
				return true
			}
			s.denied(who, op, kind, name)
			return false
		},
	})
}

// forgesReceipts reports whether a write to a topic would put a client's records among the nodes' own. Without a window
// the topic is not theirs, whatever its name.
func (c *conn) forgesReceipts(t *store.Topic) bool {
	return t.Name == writesTopic && t.Config.IDs.On() && c.who().Name != ownerPrincipal
}
