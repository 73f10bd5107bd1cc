package broker

import (
	"slices"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/cluster"
	"sekali/internal/feature"
	"sekali/internal/front"
	"sekali/internal/health/notice"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/storage/idmap"
	"sekali/internal/storage/store"
	webapi "sekali/internal/web/api"
	"sekali/internal/web/console"
)

// newAPI makes the routes of the HTTP API.
func (s *Server) newAPI() *webapi.API {
	c := &s.cfg.HTTP
	return webapi.New(webapi.Config{
		Limits: webapi.Limits{
			RequestBytes: c.RequestBytesMax, ReadBytes: c.ReadBytesMax, Records: c.RecordsMax, Partitions: c.PartitionsMax,
			Streams: c.StreamsMax, Wait: c.WaitMax, Timeout: c.Timeout, IdempotencyMs: c.IdempotencyMs,
		},
		Front: s.front, Clock: s.clk, Pool: s.pool, Console: console.Path,
		Warn: s.complaints.Warn, MaySomewhere: s.authorizer.MaySomewhere,
		HasIDRuns: func() bool { return cluster.LevelOf(s.core.View()) >= feature.Named(feature.IDRuns).Level },
		NoID:      s.postNoID,
		Rejected:  s.clients.Note,
		Release:   func(n int64) { s.budget.release(&charge{n: n}) },
		May: func(by audit.Actor, op auth.Operation, kind auth.ResourceType, name string) bool {
			if s.authorizer.May(auth.Principal{Name: by.Principal, Host: by.Host}, op, kind, name) {
				return true
			}
			s.guard.Denied(by, op, kind, name)
			return false
		},
	})
}

// postNoID names the sender of an HTTP write without ids, whose batches all arrive under the node's own client id.
func (s *Server) postNoID(by auth.Principal, topic string) {
	client := telemetry.Client{Principal: by.Name, ID: front.ClientID, Host: by.Host}
	s.notices.Post(notice.Notice{Kind: notice.NoID, Subject: notice.Subject{Client: client, Topic: topic}})
}

// waiveKeys lets a tagged batch of a request with an Idempotency-Key have records without keys under the scope
// partition: that key sends their repeat to the same partition. ids may be nil.
func (s *Server) waiveKeys(ids *idmap.Batch) {
	if ids != nil && ids.Keyless != idmap.None &&
		!slices.ContainsFunc(ids.IDs, func(id idmap.ID) bool { return !id.Strict }) {
		ids.Keyless = idmap.None
	}
}

// forgesReceipts reports whether a write to a topic would put a client's records among the nodes' own. Without a window
// the topic is not theirs, whatever its name.
func (c *conn) forgesReceipts(t *store.Topic) bool {
	return t.Name == api.WritesTopic && t.Config.IDs.On() && c.Who().Name != api.OwnerPrincipal
}
