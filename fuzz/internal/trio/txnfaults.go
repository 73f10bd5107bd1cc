package trio

import (
	"bytes"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
	"sekali/internal/node"
)

// txnFaults aim at the rules for transactions (R10 to R12).
var txnFaults = []fault{
	{"late markers", (*scene).lateMarkers},
	{"late markers for a new leader", (*scene).lateMarkersMoved},
	{"unaware coordinators", (*scene).unawareCoordinator},
	{"stray batches for an unaware coordinator", (*scene).strayBatches},
	{"stranded journals", (*scene).strandedJournal},
	{"deaths amid markers", (*scene).deathAmidMarkers},
}

// Send gives the messages about transactions their faults. Beside the spells of lateness, a few always come twice,
// and some verifications and their responses only come late.
func (n processNet) Send(to int32, m peer.Message) {
	p, w := n.p, n.p.w
	switch r, linked := m.(*peer.Replication); {
	case !linked:
	case !r.HasTxn() && p.muted.Load():
		r.Done()
		return
	case r.HasTxn():
		p.meet(r)
		late := w.lateTxns.left() > 0
		held := len(r.Verifies)+len(r.Verified) > 0 && !w.healing.Load() && w.rand.IntN(8) == 0
		if late || held || w.rand.IntN(16) == 0 {
			n.sendLater(to, r)
		}
		if held || late && w.rand.IntN(4) == 0 {
			return
		}
	}
	n.Net.Send(to, m)
}

// meet ends a process that was set to die at a marker. For a moment it serves on, while its replication stands still.
func (p *process) meet(m peer.Message) {
	if r, ok := m.(*peer.Replication); !ok || len(r.Markers) == 0 || p.markersLeft.Load() <= 0 ||
		p.markersLeft.Add(-1) != 0 {
		return
	}
	p.muted.Store(true)
	p.w.count(deathsAmidMarkers)
	p.w.running.Go(func() {
		p.w.sleep(upTo(p.w.rand, 10*ms))
		p.die(nil)
	})
}

func (n processNet) sendLater(to int32, m peer.Message) {
	w := n.p.w
	frame, err := peer.Encode(m)
	var clone peer.Message
	if err == nil {
		clone, err = peer.Decode(bytes.NewReader(frame), w.pool)
	}
	if err != nil {
		w.failf("node %d sends an invalid message: %v", n.p.id, err)
		return
	}
	w.running.Go(func() {
		if w.sleep(upTo(w.rand, pick(w.rand, 50*ms, 400*ms, 1200*ms))) {
			n.p.awake()
			w.count(lateTxnMessages)
			n.Net.Send(to, clone)
		}
	})
}

// lateMarkers repeats every marker, verification and response later, and holds back some of the originals (R11).
func (s *scene) lateMarkers() { s.lateTxns.extend(time.Second + s.lasts) }

// lateMarkersMoved changes the leaders while markers are late, so that these meet leaders that remember nothing (R11).
func (s *scene) lateMarkersMoved() {
	s.lateMarkers()
	s.pass(400 * ms)
	if s.aim(txnPlace); s.r.IntN(2) == 0 { // it goes on addressing the old leaders
		s.cast[leader].viewHeld.extend(upTo(s.r, 600*ms))
	}
	for _, at := range userPlaces {
		if s.aim(at); s.key != nil {
			s.victim = s.cast[leader]
			s.elect()
		}
	}
}

// unawareCoordinator is deposed and goes on serving, and its messages still arrive (R11, R12). Mostly its node keeps
// the other partitions that it leads, and verifies their batches with itself.
func (s *scene) unawareCoordinator() {
	s.aim(txnPlace)
	old, heir := s.cast[leader], s.cast[firstFollower]
	if old.viewHeld.extend(time.Second + s.lasts); s.r.IntN(4) == 0 {
		s.fence(old)
		return
	}
	tp, order := s.key.TP, []int32{heir.id, old.id, s.cast[secondFollower].id}
	s.client(func() {
		heir.current().call(func(n *node.Node) {
			n.Reassign([]cluster.Reassignment{{TP: tp, Replicas: order}})
			n.Elect([]cluster.TP{tp}, false)
		})
	})
}

// strayBatches deposes a coordinator that has a transaction open whose batches arrive after its abort (R11).
func (s *scene) strayBatches() {
	s.straying.Store(true)
	for i := 0; i < 12 && s.straying.Load(); i++ {
		s.pass(40 * ms)
	}
	s.lasts = 0
	s.unawareCoordinator()
	s.pass(500 * ms)
}

// strandedJournal lets a coordinator serve while nothing that it appends leaves it, and then ends it (R10, R11).
func (s *scene) strandedJournal() {
	s.aim(txnPlace)
	p := s.cast[leader].current()
	p.muted.Store(true)
	s.after(300*ms+upTo(s.r, 500*ms), func() { p.die(nil) })
}

// deathAmidMarkers ends a coordinator that has just sent a marker, before its followers hear that the Prepare is
// committed (R12), or a leader that has just got one (R11).
func (s *scene) deathAmidMarkers() {
	if s.r.IntN(2) == 0 {
		s.aim(txnPlace)
	}
	s.cast[leader].current().markersLeft.Store(1 + s.r.Int32N(2))
	s.pass(300 * ms)
}
