// Package report collects what a node knows for `sekali cluster status`, the console and the readiness check. Other
// processes ask for it with private tags of DescribeQuorum.
package report

import (
	"log/slog"
	"sync/atomic"

	"sekali/internal/access/audit"
	"sekali/internal/access/quota"
	"sekali/internal/broker/adminapi"
	"sekali/internal/broker/api"
	"sekali/internal/broker/coordapi"
	"sekali/internal/broker/settings"
	"sekali/internal/clock"
	"sekali/internal/engine"
	"sekali/internal/health/notice"
	"sekali/internal/health/unread"
	"sekali/internal/metrics"
	"sekali/internal/metrics/telemetry"
	corenode "sekali/internal/node"
	"sekali/internal/storage/store"
)

// Reporter makes the reports of one node. Any goroutine may call it.
type Reporter struct {
	cfg       *settings.Config
	settings  *settings.Live
	core      *corenode.Node
	store     *store.Store
	engine    *engine.Engine
	topology  api.Topology
	quotas    *quota.Store
	limiter   *quota.Limiter
	metrics   *metrics.Metrics
	clients   *telemetry.Table
	notices   *notice.Board
	openAges  *metrics.OpenAges
	unread    *unread.Watcher
	audit     *audit.Log
	log       *slog.Logger
	clk       clock.Clock
	clusterID string
	nodeID    int32
	clustered bool

	adminAPI *adminapi.Handlers
	coordAPI *coordapi.Handlers
	listener func() (name, address string)
	reports  atomic.Int32 // for the console, under way
}

// New returns the reporter of a node. listener returns the name and the address that the console shows.
func New(n *api.Node, a *adminapi.Handlers, c *coordapi.Handlers, listener func() (name, address string)) *Reporter {
	return &Reporter{
		audit: n.Audit, unread: n.Unread, notices: n.Notices,
		cfg: n.Config, settings: n.Settings, core: n.Core, store: n.Store, engine: n.Engine, topology: n.Topology,
		quotas: n.Quotas, limiter: n.Limiter, metrics: n.Metrics, clients: n.Clients, openAges: n.OpenAges,
		log: n.Config.Log, clk: n.Config.Clock, clusterID: n.Store.ClusterID(), nodeID: n.Store.NodeID(),
		clustered: n.Config.Cluster != nil, adminAPI: a, coordAPI: c, listener: listener,
	}
}
