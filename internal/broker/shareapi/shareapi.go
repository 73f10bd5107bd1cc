// Package shareapi serves the requests of share groups. It translates between the protocol and two parts that keep all
// state: the group's coordinator, and package serve at the leaders of partitions. Claims are TxnOffsetCommit requests,
// which package coordapi serves.
package shareapi

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/api"
	"sekali/internal/broker/guard"
	"sekali/internal/cluster"
	"sekali/internal/share/queues"
	"sekali/internal/share/serve"
	"sekali/internal/storage/store"
	"sekali/internal/wire"
)

// Host is what the handlers need of the server that owns the connections.
type Host interface {
	// Go runs fn on a goroutine that belongs to the caller's connection.
	Go(c api.Caller, fn func())
	// Reserve is serve.Request.Reserve.
	Reserve(ctx context.Context, c api.Caller) (cancel func(), _ error)
	// LimitWait shortens a wait that would outlast the caller's login.
	LimitWait(c api.Caller, wait time.Duration) time.Duration
	// Hint returns the leader to name with a partition's error, or nil, and adds its address to nodes (KIP-951).
	Hint(c api.Caller, t *store.Topic, partition int32, code int16, nodes *[]wire.Endpoint) *wire.Leader
	// RequestAt sends a request of this node to another.
	RequestAt(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error)
}

// Handlers has one method for each request. Any goroutine may call it.
type Handlers struct {
	node   *api.Node
	guard  *guard.Guard
	host   Host
	queues *queues.Service
	leader *serve.Leader
}

// New returns the handlers of a node.
func New(n *api.Node, g *guard.Guard, host Host) *Handlers {
	router := n.Core.Shares()
	s := &Handlers{node: n, guard: g, host: host, queues: n.Engine.Groups().Queues()}
	s.leader = serve.New(serve.Config{
		Node: n.Store.NodeID(), Clock: n.Config.Clock, SessionsMax: n.Config.ShareSessionsMax(),
		Lead: s.lead, Call: router.Call, CodeOf: codeOf, Stopped: n.Stopped, Warn: n.Complaints.Warn,
	})
	router.OnNotice(s.leader.Notice)
	return s
}

// Close gives back the records that sessions hold. It comes before the coordinators close.
func (s *Handlers) Close() { s.leader.Close() }

// checkLevel rejects what could create a share group while a node of the cluster may not know them.
func (s *Handlers) checkLevel() *api.Refused {
	v := s.node.Topology.View()
	switch {
	case v == nil || v.Level() >= cluster.LevelQueues:
		return nil
	case v.Level() == 0:
		return api.Refuse(kerr.CoordinatorNotAvailable, "the cluster has no feature level yet; start all of its nodes")
	}
	why := fmt.Sprintf("the cluster is at feature level %d, and share groups need %d; upgrade every node, and see "+
		"sekali cluster status", v.Level(), cluster.LevelQueues)
	s.node.Complaints.Warn("request of a share group rejected", "reason", why) // not every client shows the message
	return api.Refuse(kerr.UnsupportedVersion, why)
}

// errorFields returns the code and the message of a response. err may be nil, and reason empty.
func errorFields(err *kerr.Error, reason string) (int16, *string) {
	if err == nil {
		return 0, nil
	}
	return err.Code, new(cmp.Or(reason, err.Description))
}

func messageOf(code int16) *string {
	switch code {
	case 0:
		return nil
	case kerr.KafkaStorageError.Code: // Kafka's text blames the disk
		return new("the leader cannot read the records from its disk or its bucket; see its log and sekali tier status")
	}
	return &kerr.TypedErrorForCode(code).Description
}
