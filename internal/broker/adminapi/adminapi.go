// Package adminapi serves the requests that describe and administer a node or a cluster: metadata, offsets, topics,
// settings, ACLs, users and quotas. The files cluster_*.go have what only a cluster can do.
//
// Most of its tests go through a socket: go test ./internal/broker
package adminapi

import (
	"log/slog"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
	"sekali/internal/broker/guard"
	"sekali/internal/broker/settings"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/clock"
	"sekali/internal/engine"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// Handlers has one method for each request. Any goroutine may call it.
type Handlers struct {
	cfg        *settings.Config
	settings   *settings.Live
	core       *corenode.Node
	store      *store.Store
	meta       meta.MetadataStore
	engine     *engine.Engine
	topology   api.Topology
	auth       *auth.Store
	authorizer *auth.Authorizer // nil: everybody may do everything
	quotas     *quota.Store
	audit      *audit.Log
	log        *slog.Logger
	clk        clock.Clock
	complaints *api.Complaints
	askNode    api.AskNode
	tails      *tailwatch.Table
	stopped    <-chan struct{}
	clusterID  string
	nodeID     int32
	epoch      int32 // of this start, on a single node
	clustered  bool

	guard     *guard.Guard
	creations creations
}

// New returns the handlers of a node.
func New(n *api.Node, g *guard.Guard) *Handlers {
	s := &Handlers{
		audit: n.Audit, askNode: n.AskNode, tails: n.Tails,
		cfg: n.Config, settings: n.Settings, core: n.Core, store: n.Store, meta: n.Meta, engine: n.Engine,
		topology: n.Topology, auth: n.Auth, authorizer: n.Authorizer, quotas: n.Quotas, log: n.Config.Log,
		clk: n.Config.Clock, complaints: n.Complaints, stopped: n.Stopped, clusterID: n.Store.ClusterID(),
		nodeID: n.Store.NodeID(), epoch: n.Core.Epoch(), clustered: n.Config.Cluster != nil, guard: g,
	}
	s.creations.watch(n.Store)
	return s
}
