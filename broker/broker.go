// Package broker runs a sekali node, with its Kafka listeners and its admin port, in the calling process. Take
// [Defaults], change what is needed, then call [Open], [Server.Serve] and [Server.Shutdown].
//
// Importing it links the Prometheus client and net/http/pprof, which add /debug/vars and /debug/pprof/ to the default
// mux of net/http. It also gives metrics and profiles to the admin port of a node that package sekali opens.
package broker

import (
	"context"
	"errors"
	"net"

	"sekali/internal/broker"
	"sekali/internal/broker/initial"
	"sekali/internal/front"
	"sekali/internal/metrics/prom"
	"sekali/internal/mirror/page"
	"sekali/internal/storage/store"
)

func init() { broker.NewRegistry = prom.New }

// Server is one running node. The caller of [Open] calls Serve once, and Shutdown or Abort once.
type Server struct{ node *broker.Server }

// ErrDirectoryLost is returned by [Server.Serve] if the data directory or its lock was removed, moved or replaced.
var ErrDirectoryLost = broker.ErrDirectoryLost

// Fields of the response to GET /backup on Config.Socket.
const (
	CopyBytesHeader  = broker.CopyBytesHeader  // the approximate size of the copy
	CopyErrorTrailer = broker.CopyErrorTrailer // why the copy is incomplete
)

// Open locks the data directory, recovers the store and listens. No connection is accepted before Serve. An error
// leaves nothing open; if a setting caused it, it matches [*SettingError]. Relative paths do not follow a later
// os.Chdir.
func Open(ctx context.Context, c Config) (*Server, error) {
	node, err := broker.OpenWith(ctx, c.internal(), page.Read)
	if err != nil {
		return nil, publicError(err)
	}

	if topics := c.Get(initial.TopicsSetting); topics != "" && c.Cluster == nil {
		if err := initial.CreateTopics(ctx, topics, node.Front().As(front.Owner)); err != nil {
			return nil, errors.Join(err, node.Shutdown(context.WithoutCancel(ctx)))
		}
	}
	return &Server{node}, nil
}

// Serve accepts connections until Shutdown is called, and returns nil when the last one has ended. A listener that
// cannot accept for a while is logged and retried. After [ErrDirectoryLost] the process must end without Shutdown,
// which would write to that directory.
//
// A single node that was restored from a cluster's backup returns an error if that cluster runs again. Call Abort or
// Shutdown at once, or clients write to both.
func (s *Server) Serve() error { return s.node.Serve() }

// Shutdown stops accepting and reading, responds to the requests that were read, then flushes and closes the store.
// Connections that are not done after five seconds are cut off. A cluster node first hands over its leaderships, for
// half of ctx's time and 30 seconds at most.
//
// If ctx ends first, Shutdown returns its error and the closing goes on. Meanwhile the directory stays locked, and is
// in no worse state than after a crash.
func (s *Server) Shutdown(ctx context.Context) error { return s.node.Shutdown(ctx) }

// Abort is Shutdown without waiting for others: connections are closed with their requests pending, and a cluster node
// hands over no leaderships. It returns when the store is closed.
func (s *Server) Abort() error { return s.node.Abort() }

// Addrs are the addresses served, in the order of Config.Listeners.
func (s *Server) Addrs() []net.Addr { return s.node.Addrs() }

// AdminAddr is where the admin port listens, nil without one.
func (s *Server) AdminAddr() net.Addr { return s.node.AdminAddr() }

// HTTPURLs are those of the HTTP listeners, such as http://127.0.0.1:8080, in the order of Config.HTTP.Listeners.
func (s *Server) HTTPURLs() []string { return s.node.HTTPURLs() }

// ConsoleURLs are the addresses of the console: on the HTTP listeners, then on the admin port if that may show it.
func (s *Server) ConsoleURLs() []string { return s.node.ConsoleURLs() }

// Epoch is the leader epoch of this start; 0 on a cluster node.
func (s *Server) Epoch() int32 { return s.node.Epoch() }

// Recovery reports what opening the store found. It may be called at any time.
func (s *Server) Recovery() store.Recovery { return s.node.Recovery() }

// Partitions returns how many logs the node has open. The time that Shutdown needs grows with them.
func (s *Server) Partitions() int { return s.node.Partitions() }

// CreateInitialUser creates a user if none exists; only then is password called. Call it between Open and Serve. On a
// cluster it waits for a quorum until ctx ends, and one of the nodes that call it creates its user.
func (s *Server) CreateInitialUser(ctx context.Context, name string, password func() (string, error)) error {
	return s.node.CreateInitialUser(ctx, name, password)
}
