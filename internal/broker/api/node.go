// Package api is what the broker's handlers share: a Request with its Caller, the parts of the Node, the Topology
// that hides whether there is one node or several, and the mapping of errors to the protocol's codes.
package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/audit"
	"sekali/internal/access/auth"
	"sekali/internal/access/quota"
	"sekali/internal/broker/settings"
	"sekali/internal/broker/tailwatch"
	"sekali/internal/engine"
	"sekali/internal/health/notice"
	"sekali/internal/health/unread"
	"sekali/internal/metrics"
	"sekali/internal/metrics/telemetry"
	corenode "sekali/internal/node"
	"sekali/internal/share/hold"
	"sekali/internal/storage/store"
	"sekali/meta"
)

// Node has the parts of an open node. Each package of handlers takes those that it uses.
type Node struct {
	Config     *settings.Config // as at the start; it has the clock and the logger
	Settings   *settings.Live
	Core       *corenode.Node
	Store      *store.Store
	Meta       meta.MetadataStore
	Engine     *engine.Engine
	Topology   Topology
	Auth       *auth.Store
	Authorizer *auth.Authorizer // nil: everybody may do everything
	Audit      *audit.Log       // nil: off
	Quotas     *quota.Store
	Limiter    *quota.Limiter
	Metrics    *metrics.Metrics
	OpenAges   *metrics.OpenAges
	Unread     *unread.Watcher
	Tails      *tailwatch.Table
	Clients    *telemetry.Table
	Notices    *notice.Board
	Complaints *Complaints
	HeldLists  *hold.Lists
	Stopped    <-chan struct{} // closed when the server begins to stop
	AskNode    AskNode
}

// AskNode sends a request that is safe to repeat to a node of the cluster, with the rights of this node.
type AskNode func(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error)

// ClientOf names the sender of a request. Its id may lie in the request's buffer.
func ClientOf(r *Request) telemetry.Client {
	who := r.Caller.Who()
	return telemetry.Client{Principal: who.Name, ID: r.Header.ClientID, Host: who.Host}
}

// WatchedClient names a caller for package tailwatch.
func WatchedClient(c Caller, clientID string) tailwatch.Client {
	who := c.Who()
	return tailwatch.Client{Principal: who.Name, Host: who.Host, ID: Clip(clientID)}
}
