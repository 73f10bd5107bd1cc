package replica

import (
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
)

// frameBytes is the size at which a frame is sent without waiting for the end of the pass.
const frameBytes = 1 << 20

// frameEntries is the number of entries at which a frame is sent, however small they are.
const frameEntries = 1 << 14

// link is this node's dealings with another.
type link struct {
	peerState
	up     bool
	parked map[TP]parked
	images map[TP]*image // being sent

	out     peer.Replication // the next frame
	payload *payload         // what its batches lie in; nil: it has none

	unacked [lanes]int64 // bytes sent and not yet acknowledged
	blocked []backlog    // followers in the ISR that wait for the window
	behind  []backlog    // followers that wait for a worker to read for them
	reading bool         // that worker runs

	paused      []backlog // followers that are behind and wait for the throttle
	pausedUntil time.Duration
}

// link returns the link to a node. Nodes are few, and a slice keeps the order of sending the same from run to run.
func (m *Manager) link(id int32) *link {
	for _, k := range m.links {
		if k.id == id {
			return k
		}
	}

	k := &link{peerState: peerState{id: id, heard: never}, parked: map[TP]parked{}, images: map[TP]*image{}}
	k.observe(m.view)
	m.links = append(m.links, k)
	return k
}

// observe takes a node's state from a view, and reports whether it has changed.
func (s *peerState) observe(v *cluster.View) bool {
	before := *s
	if n := v.Node(s.id); n != nil {
		s.epoch, s.lineage = n.Epoch, n.Lineage
		s.live, s.draining = n.Live, n.Draining
	} else {
		s.epoch, s.lineage = 0, 0
		s.live, s.draining = false, false
	}
	s.slow = v.Demotion(s.id) == cluster.SlowDisk
	return *s != before
}

// linkChanged ends all sessions with a node, for anything of them may have been lost.
func (m *Manager) linkChanged(k *link, up bool) {
	if !up && k.broken {
		return
	}

	k.up, k.broken = up, !up
	k.discard()
	clear(k.parked)
	for tp := range k.images {
		k.cancelImage(tp)
	}

	for _, p := range m.partitions {
		switch {
		case p.lead != nil:
			if f := p.lead.follower(k.id); f != nil {
				m.closeSession(f)
			}
		case p.follow != nil && p.follow.leader == k.id:
			p.follow.end()
		case p.fetch != nil && p.fetch.from == k.id:
			m.interrupt(p, errInterrupted)
		}
		m.touch(p)
	}
}

func (k *link) reject(tp TP, epoch int32, session int64, why peer.Reason) {
	k.out.Refused = append(k.out.Refused, peer.Refused{TP: tp, Epoch: epoch, Session: session, Reason: why})
}

func (k *link) entries() int {
	o := &k.out
	return len(o.Follows) + len(o.Refused) + len(o.Diverged) + len(o.Seeds) + len(o.Batches) + len(o.Acks) +
		len(o.Confirms) + len(o.Confirmed) + len(o.SeedAcks) + len(o.Positions)
}

// send sends the frame that has been gathered, if it holds anything.
func (m *Manager) send(k *link) {
	if k.entries() == 0 {
		return
	}

	if k.payload != nil {
		m.count.bytesSent.Add(int64(k.payload.bytes))
		k.out.Release, k.payload = k.payload.release, nil
	}

	k.out.Revision = int64(m.view.Rev())
	m.cfg.Net.Send(k.id, &k.out)
	m.count.framesSent.Add(1)
	k.discard()
}

// sendFull sends the frame if it has grown large.
func (m *Manager) sendFull(k *link) {
	large := k.payload != nil && k.payload.bytes >= frameBytes
	if large || k.entries() >= frameEntries {
		m.send(k)
	}
}

// discard empties the frame, and keeps the room of the lists that are used all the time.
func (k *link) discard() {
	if k.payload != nil {
		k.payload.release()
		k.payload = nil
	}

	o := &k.out
	clear(o.Batches)
	*o = peer.Replication{Batches: o.Batches[:0], Acks: o.Acks[:0], Confirms: o.Confirms[:0], Confirmed: o.Confirmed[:0]}
}
