package broker

import (
	"context"
	"fmt"

	"sekali/internal/cluster/origin"
	"sekali/meta"
)

// originGuard keeps a single node from serving beside the cluster that it was restored from.
type originGuard struct {
	replaced origin.Nodes  // nil unless this start is at one of their addresses
	watch    *origin.Watch // nil if there is nothing to watch
	returned chan error    // gets the reason why the node must end; nil without a watch
}

// check fails the first start at an address of the cluster while anything accepts connections at another. It returns
// what the metadata must record of that start. A trial on another address settles nothing.
func (g *originGuard) check(ctx context.Context, s *Server, state *meta.State) ([]meta.Op, error) {
	if s.clustered {
		return nil, nil
	}
	if nodes := origin.ReadReplaced(state); nodes.Has(ctx, ownAddrs(s)) {
		g.replaced = nodes
		return nil, nil
	}

	nodes := origin.Read(state)
	replaces, err := nodes.Check(ctx, ownAddrs(s))
	if err != nil {
		return nil, restoredError(s, err)
	}
	if !replaces {
		return nil, nil
	}

	g.replaced = nodes
	return []meta.Op{nodes.Replace()}, nil
}

// listen opens the listeners of a single node, unless its cluster runs. It needs the open store, for the cluster's id.
func (g *originGuard) listen(ctx context.Context, s *Server) error {
	if g.replaced == nil {
		return s.listen(ctx)
	}

	g.watch = g.replaced.Watch(ctx, ownAddrs(s), origin.Self{ClusterID: s.clusterID, NodeID: s.nodeID}, s.log)
	g.returned = make(chan error, 1)
	if err := g.watch.Look(ctx); err != nil {
		return restoredError(s, err)
	}
	return s.listen(ctx)
}

// run looks until the cluster returns or the server stops.
func (g *originGuard) run(s *Server) {
	if g.watch == nil {
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.goroutines.Go(func() {
		<-s.stopped
		cancel()
	})

	if err := g.watch.Run(ctx, s.clk); err != nil {
		g.returned <- restoredError(s, err)
	}
}

func ownAddrs(s *Server) (own []string) {
	for _, l := range s.cfg.Listeners {
		if l.Ln == nil { // a listener that the program brings may be of a network that cannot be dialled
			own = append(own, l.Advertise, l.Addr)
		}
	}
	return own
}

func restoredError(s *Server, cause error) error {
	return fmt.Errorf("broker: %s was restored from a backup: %w", s.cfg.Store.Dir, cause)
}
