package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster"
	"sekali/internal/metrics"
	"sekali/internal/web/console"
	"sekali/store"
)

// leadersWait is how long a collector waits for other nodes. Of its 2 s, the ages of queues may take another second.
const leadersWait = 700 * time.Millisecond

// leaderEnds serves one collection of lags. It uses the console's report, since ListOffsets would take several requests
// and would count dropped duplicates.
type leaderEnds struct {
	s      *Server
	byNode map[int32]func() map[store.TP]metrics.Ends // each waits for its node; nil until a partition needs one
}

func (e *leaderEnds) of(t *store.Topic, partition int32) (ends metrics.Ends, ok bool) {
	if !e.s.clustered {
		return ends, false
	}
	p := e.s.core.View().Partition(cluster.TP{Topic: t.ID, Partition: partition})

	// A member of the ISR has the offsets in its own log.
	if p == nil || slices.Contains(p.ISR, e.s.nodeID) {
		return ends, false
	}

	if e.byNode == nil {
		e.askAll()
	}
	if await := e.byNode[p.Leader]; await != nil {
		ends, ok = await()[store.TP{Topic: t.Name, Partition: partition}]
	}
	return ends, ok
}

// askAll asks the other nodes at once, so that the waits for silent ones do not add up.
func (e *leaderEnds) askAll() {
	e.byNode = map[int32]func() map[store.TP]metrics.Ends{}
	e.s.mu.Lock()
	starting := e.s.inProcess == nil // the admin port opens before the node has its own client
	e.s.mu.Unlock()
	if starting {
		return
	}

	live, _ := consoleSource{e.s}.Nodes()
	for _, node := range live {
		if node != e.s.nodeID {
			e.byNode[node] = sync.OnceValue(func() map[store.TP]metrics.Ends { return e.ask(node) })
			go e.byNode[node]()
		}
	}
}

func (e *leaderEnds) ask(node int32) map[store.TP]metrics.Ends {
	ctx, cancel := clock.WithTimeout(context.Background(), e.s.clk, leadersWait)
	defer cancel()
	report, err := consoleSource{e.s}.Ask(ctx, node, &console.Query{Logs: true})
	if err != nil {
		e.s.complaints.Warn("lag metrics lack the offsets of another node", "peer", node, "err", err)
		return nil
	}

	all := map[store.TP]metrics.Ends{}
	for _, t := range report.Logs {
		for _, l := range t.Logs {
			tp := store.TP{Topic: t.Topic, Partition: l.Partition}
			all[tp] = metrics.Ends{Start: l.Start, Stable: l.Stable - l.Dropped, High: l.High}
		}
	}
	return all
}
