// Package broker runs a sekali node, with its Kafka listeners and its admin port, in the calling process. Take
// [Defaults], change what is needed, then call [Open], [Server.Serve] and [Server.Shutdown].
//
// Importing it links the Prometheus client and net/http/pprof, which add /debug/vars and /debug/pprof/ to the default
// mux of net/http. It also gives metrics and profiles to the admin port of a node that package sekali opens.
package broker

import (
	"cmp"
	"context"
	"log/slog"
	"net"

	"sekali/internal/base/proc"
	"sekali/internal/broker"
	"sekali/internal/metrics/prom"
	"sekali/internal/mirror/page"
)

func init() { broker.NewRegistry = prom.New }

// Server is one running node. The caller of [Open] calls Serve once, and Shutdown once.
type Server struct{ node *broker.Server }

// ErrDirectoryLost is returned by [Server.Serve] if the data directory or its lock was removed, moved or replaced.
var ErrDirectoryLost = broker.ErrDirectoryLost

// Open locks the data directory, recovers the store and listens. No connection is accepted before Serve. An error
// leaves nothing open. Relative paths do not follow a later os.Chdir.
func Open(ctx context.Context, c Config) (*Server, error) {
	all, log := c.internal(), cmp.Or(c.Log, slog.Default())
	all.Store.FilesMax, all.Store.MapsMax = proc.OpenFiles(log), proc.Mappings(log)
	all.Store.AddressMax = proc.AddressSpace()

	node, err := broker.OpenWith(ctx, all, page.Read)
	if err != nil {
		return nil, err
	}
	return &Server{node}, nil
}

// Serve accepts connections until Shutdown is called, and returns nil when the last one has ended. A listener that
// cannot accept for a while is logged and retried. After [ErrDirectoryLost] the process must end without Shutdown,
// which would write to that directory.
//
// A single node that was restored from a cluster's backup returns an error if that cluster runs again. Call
// Shutdown at once, or clients write to both.
func (s *Server) Serve() error { return s.node.Serve() }

// Shutdown stops accepting and reading, responds to the requests that were read, then flushes and closes the store.
// Connections that are not done after five seconds are cut off.
//
// If ctx ends first, Shutdown returns its error and the closing goes on. Meanwhile the directory stays locked, and is
// in no worse state than after a crash.
func (s *Server) Shutdown(ctx context.Context) error { return s.node.Shutdown(ctx) }

// Addrs are the addresses served, in the order of Config.Listeners.
func (s *Server) Addrs() []net.Addr { return s.node.Addrs() }
