// Package guard authorizes requests before their handlers see them. Each kind of request has a Rule, which its
// route names.
//
// Most of its tests go through a socket: go test ./internal/broker
package guard

import (
	"log/slog"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/settings"
	"sekali/internal/metrics"
	"sekali/internal/storage/store"
)

// Guard applies the ACLs of one node. Any goroutine may call it.
type Guard struct {
	settings   *settings.Live
	store      *store.Store
	authorizer *auth.Authorizer // nil: everybody may do everything
	metrics    *metrics.Metrics
	audit      *audit.Log
	log        *slog.Logger
	complaints *api.Complaints

	logAutoRejected func(topic, reason string)
}

// New returns the guard of a node. logAutoRejected is called for a topic that its first user may not create.
func New(n *api.Node, logAutoRejected func(topic, reason string)) *Guard {
	return &Guard{
		settings: n.Settings, store: n.Store, authorizer: n.Authorizer, metrics: n.Metrics, log: n.Config.Log,
		audit: n.Audit, complaints: n.Complaints, logAutoRejected: logAutoRejected,
	}
}
