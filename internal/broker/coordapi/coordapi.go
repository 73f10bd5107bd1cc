// Package coordapi serves the requests of groups and transactions. It translates between the versions of the
// protocol and the coordinators in package engine, which keep all state.
//
// Most of its tests go through a socket: go test ./internal/broker
package coordapi

import (
	"log/slog"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/health/notice"
	"sekali/internal/health/unread"
	"sekali/internal/metrics/telemetry"
	"sekali/internal/node/norecords"
	"sekali/internal/share/hold"
	"sekali/internal/storage/store"
)

// Handlers has one method for each request. Any goroutine may call it.
type Handlers struct {
	store      *store.Store
	engine     *engine.Engine
	topology   api.Topology
	authorizer *auth.Authorizer // nil: everybody may do everything
	log        *slog.Logger
	clk        clock.Clock
	complaints *api.Complaints
	notices    *notice.Board
	clients    *telemetry.Table
	askNode    api.AskNode
	unread     *unread.Watcher
	noRecords  *norecords.Table
	heldLists  *hold.Lists
	clustered  bool
	stopped    <-chan struct{}
}

// New returns the handlers of a node.
func New(n *api.Node) *Handlers {
	return &Handlers{
		store: n.Store, engine: n.Engine, topology: n.Topology, authorizer: n.Authorizer, log: n.Config.Log,
		clk: n.Config.Clock, complaints: n.Complaints, clustered: n.Config.Cluster != nil, unread: n.Unread,
		heldLists: n.HeldLists, notices: n.Notices, askNode: n.AskNode, noRecords: n.Core.NoRecords(),
		stopped: n.Stopped, clients: n.Clients,
	}
}
