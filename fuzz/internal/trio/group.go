package trio

import (
	"sekali/internal/cluster"
	"sekali/internal/group"
	"sekali/internal/node"

	"github.com/twmb/franz-go/pkg/kerr"
)

// consumerGroup commits ever higher offsets of one partition, and fetches them from whoever claims to coordinate it.
type consumerGroup struct {
	w *world

	// world.mu guards these.
	owners map[int64]cluster.TP // of each offset that was sent
	floors map[cluster.TP]int64 // the highest that was acknowledged or fetched
}

var member = group.Member{Group: "payments", Generation: -1}

func startGroup(w *world) func() {
	g := &consumerGroup{w: w, owners: map[int64]cluster.TP{}, floors: map[cluster.TP]int64{}}
	w.client(func() { g.repeat(g.commit) })
	w.client(func() { g.repeat(g.fetch) })
	return nil
}

// repeat makes requests until one has succeeded after the faults have ended.
func (g *consumerGroup) repeat(request func(*process, cluster.TP) bool) {
	w := g.w
	for w.sleep(upTo(w.rand, w.script.pace)) {
		last, v := w.healing.Load(), w.truth()
		key := userPlaces[0].in(v)
		if p := w.route(offsetsPlace.in(v).TP); p != nil && key != nil && request(p, key.TP) && last {
			return
		}
	}
}

func (g *consumerGroup) commit(p *process, tp cluster.TP) bool {
	w := g.w
	w.mu.Lock()
	offset := int64(len(g.owners) + 1)
	g.owners[offset] = tp
	w.mu.Unlock()
	in := group.CommitIn{
		Member: member, Version: 8, PID: -1, Epoch: -1, RetainMs: -1,
		TPs: []group.TP{{Topic: denseTopic, ID: tp.Topic}}, Offsets: []group.Offset{{Offset: offset, LeaderEpoch: -1}},
	}
	done := make(chan *kerr.Error, 1)
	p.call(func(n *node.Node) {
		n.Engine().Groups().Commit(in, func(codes []*kerr.Error, _ uint64) { respond(p, done, codes[0]) })
	})
	if code, ok := await(p, done); !ok || code != nil {
		return false
	}
	w.count(offsetCommits)
	w.trace.printf("node %d acknowledges the group's offset %d", p.id, offset)
	w.mu.Lock()
	defer w.mu.Unlock()
	g.floors[tp] = max(g.floors[tp], offset)
	return true
}

func (g *consumerGroup) fetch(p *process, tp cluster.TP) bool {
	w := g.w
	w.mu.Lock()
	floor := g.floors[tp]
	w.mu.Unlock()
	done := make(chan map[group.TP]group.Fetched, 1)
	p.call(func(n *node.Node) {
		in := group.FetchIn{Member: member, TPs: []group.TP{{Topic: denseTopic}}}
		n.Engine().Groups().Fetch(in, func(got map[group.TP]group.Fetched, _ *kerr.Error) { respond(p, done, got) })
	})
	got, _ := await(p, done)
	if len(got) == 0 || w.truth().Partition(tp) == nil { // the offsets of a deleted topic may be gone
		return false
	}
	w.count(offsetFetches)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range got {
		switch offset := f.Offset.Offset; {
		case offset >= 0 && g.owners[offset] != tp:
			w.failf("node %d returns the group's offset %d, which was not committed for this topic", p.id, offset)
		case max(offset, 0) < floor:
			w.failf("node %d returns the group's offset %d after %d was committed", p.id, offset, floor)
		default:
			g.floors[tp] = max(g.floors[tp], offset)
		}
	}
	return true
}
