package trio

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/cluster"
	"sekali/internal/node"
	"sekali/internal/storage/plog"
)

var (
	redirects         = event("readers sent to a follower")
	sentBack          = event("readers sent back by a follower")
	followerRecords   = event("records read at followers")
	followerAborts    = event("aborted transactions listed by followers")
	followerHoldsBack = event("follower reads that stopped at an open transaction")
)

func rackOf(id int32) string { return fmt.Sprint("rack", id) }

// rackReads is off in some runs, as it is by default.
func (s *script) rackReads() bool { return s.seed%3 != 0 }

// startRackReaders starts a consumer with a rack for every partition.
func startRackReaders(w *world) func() {
	for _, at := range userPlaces {
		if w.script.rackReads() {
			w.client(func() { w.readInRack(at) })
		}
	}
	return nil
}

// rackReader is a consumer of one partition that goes where it is sent.
type rackReader struct {
	node.Consumer
	isolated bool     // read_committed
	home     *machine // the node in its rack
	atHome   bool     // else it fetches from the leader
}

// readInRack consumes until the faults end. Now and then it starts over in another rack, or tries its follower
// unasked, as after a redirect that was long on its way.
func (w *world) readInRack(at place) {
	var r rackReader
	for w.sleep(upTo(w.rand, w.script.pace)) && !w.healing.Load() {
		key := at.in(w.truth())
		if key == nil {
			continue
		}
		if key.TP != r.TP || w.rand.IntN(20) == 0 {
			r = rackReader{Consumer: node.Consumer{TP: key.TP, Epoch: -1, LastEpoch: -1},
				isolated: w.rand.IntN(3) > 0, home: pick(w.rand, w.machines...)}
		}
		p := r.home.current()
		if !r.atHome && w.rand.IntN(3) > 0 {
			p = w.route(r.TP)
		}
		if r.atHome = false; p != nil {
			p.call(func(n *node.Node) { r.fetch(p, n) })
		}
	}
}

func (r *rackReader) fetch(p *process, n *node.Node) {
	r.Rack = n.Reads().Rack(rackOf(r.home.id))
	log, epoch, no := n.Leader(storeTP(r.TP), -1)
	if no != nil {
		r.fetchFromFollower(p, n)
		return
	}
	r.Epoch = epoch
	if start := log.Offsets().Start; r.Offset < start {
		r.Offset, r.LastEpoch = start, -1
	}
	switch id := n.Reads().Redirect(r.Consumer, (*cluster.View).Live); id {
	case cluster.NoNode:
	case r.home.id:
		r.atHome = true
		p.w.count(redirects)
	default:
		p.w.failf("node %d sends a reader out of its rack, to node %d", p.id, id)
	}
}

func (r *rackReader) fetchFromFollower(p *process, n *node.Node) {
	w, v := p.w, n.View()
	log, _, no := n.Reads().AtFollower(r.Consumer)
	switch key := v.Partition(r.TP); {
	case no == kerr.NotLeaderForPartition, no == kerr.FencedLeaderEpoch, no == kerr.UnknownLeaderEpoch:
		w.count(sentBack)
	case no != nil:
		w.failf("follower %d makes a reader reset its offset %d: %v", p.id, r.Offset, no)
	case v == n.View() && (!v.Live(p.id) || !v.Proven(key, p.id)):
		w.failf("follower %d serves a reader although it is not in sync: %+v", p.id, key)
	default:
		r.read(p, log)
	}
}

// read enters all that a follower shows as committed, without asking whether it still has its role.
func (r *rackReader) read(p *process, log *plog.Log) {
	w := p.w
	got, err := readLog(log, r.Offset, r.isolated)
	if err != nil || p.dead() { // the daemon sends the reader back to the leader
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h, witness := w.histories[r.TP], fmt.Sprint("a reader of follower ", p.id)
	h.admit(got, witness)
	w.add(followerRecords, int64(len(got.records)))
	w.add(followerAborts, int64(len(got.aborted)))
	if got.high < got.decided {
		w.count(followerHoldsBack)
	}
	if r.atHome = true; len(got.records) > 0 {
		last := got.records[len(got.records)-1]
		r.Offset, r.LastEpoch = last.offset+1, last.epoch
	}
}
