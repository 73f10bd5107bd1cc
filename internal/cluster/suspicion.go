package cluster

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// detector decides whom a node hears and whom it suspects. It has no clock and no goroutine: callers pass the time.
//
// A node hears another while that one echoes its recent heartbeats, so hearing is mutual and a one-way cut looks the
// same from both ends. A suspect is fenced only if every node that the accuser hears agrees, so a node that can still
// talk to one member of the majority stays live, and nothing flaps.
type detector struct {
	self   int32
	timers Timers
	peers  []*contact     // replaced, never written to
	roster meta.Rev       // of the key that peers follows
	voters func() []int32 // nil: all

	// connected is since when a majority has been heard without a gap. Silence before that proves nothing: this node
	// was paused or cut off, or all links failed, and they do not all fail or return at the same instant.
	connected time.Duration

	reached      time.Duration // when the view was last known to be current; 0: never
	reachedSince time.Duration // the first such moment of the present run

	seen  *View // the latest that was observed
	flush flushProbe
	disk  ownDisk
	late  bool // the echoes of a majority come too late for a lease
}

// contact is what is known of one other node.
type contact struct {
	id   int32
	last peer.Heartbeat // the latest received
	echo time.Duration  // when the latest heartbeat that it echoed was sent; 0: none

	goneAt    time.Duration // when its process was found to have ended; 0: it was not
	goneEpoch int64         // of that process

	noMetaSince time.Duration // since when it reports that it cannot reach the metadata store; 0: it can

	liveRev   meta.Rev
	liveSince time.Duration // when its present live key was first seen

	deposed   meta.Rev      // see peer.Heartbeat
	slowSince time.Duration // since when its disk is slower than a majority's; 0: it is not
	disk      diskRecord

	lateSince time.Duration // since when it reports that its echoes come late; 0: they do not
	staysLate bool          // it has done so for lateMax

	holdsUpSettings bool // a majority has had a change of settings for a lease, and waits for this node
}

func newDetector(self int32, nodes int, timers Timers, now time.Duration) *detector {
	d := &detector{self: self, timers: timers, connected: now}
	d.follow(Founders(make([]string, nodes)))
	return d
}

// follow keeps what is known of the nodes that stay.
func (d *detector) follow(r Roster) {
	var peers []*contact
	for _, id := range except(r.IDs(), d.self) {
		peers = append(peers, cmp.Or(d.contact(id), &contact{id: id}))
	}
	d.peers = peers
}

func (d *detector) contact(id int32) *contact {
	if i := slices.IndexFunc(d.peers, func(c *contact) bool { return c.id == id }); i >= 0 {
		return d.peers[i]
	}
	return nil
}

// receive takes a heartbeat; epoch is this node's.
func (d *detector) receive(now time.Duration, epoch int64, from int32, h *peer.Heartbeat) {
	c := d.contact(from)
	if c == nil {
		return
	}

	c.last = *h
	c.disk.note(now, h, d.timers)

	// Only the echo of a heartbeat that this process sent after the other node's end was noticed shows that it hears.
	if h.EchoEpoch == epoch && h.Echo <= now && h.Echo > c.goneAt {
		c.echo = max(c.echo, h.Echo)
		if h.NodeEpoch >= c.goneEpoch {
			c.goneAt, c.goneEpoch = 0, 0
		}
	}

	if !h.NoEtcd {
		c.noMetaSince = 0
	} else if c.noMetaSince == 0 {
		c.noMetaSince = now
	}

	c.noteLate(now, h.Late)
}

// gone notes that the process last heard from a node has ended.
func (d *detector) gone(now time.Duration, id int32) {
	if c := d.contact(id); c != nil {
		c.goneAt, c.goneEpoch = now, max(c.goneEpoch, c.last.NodeEpoch)
		c.echo = 0
	}
}

// metaLag is how long a node may be without the metadata store before it says so.
func (d *detector) metaLag() time.Duration { return d.timers.MetaSilence / 3 }

// reach notes that the view has caught up with the metadata store.
func (d *detector) reach(now time.Duration) {
	if !d.reachesMeta(now) {
		d.reachedSince = now
	}
	d.reached = now
}

func (d *detector) reachesMeta(now time.Duration) bool {
	return d.reached > 0 && now-d.reached <= d.metaLag()
}

// observe brings the detector up to date with the time and a view. It must come before every verdict.
func (d *detector) observe(now time.Duration, v *View) {
	if it, _ := v.state.Get(RosterKey); it.Rev > d.roster {
		d.roster = it.Rev
		if r := v.roster(0); len(r.Members) > 0 {
			d.follow(r)
		}
	}

	// Heard even half a Silence from now means heard within the last half.
	if !d.hearsMajority(now + d.timers.Silence/2) {
		d.connected = now
	}

	d.noteDeposed(v)
	d.compareDisks(now)
	for _, c := range d.peers {
		if n := d.seen.Node(c.id); n != nil && (n.liveRev != c.liveRev || c.deposed == 0) {
			c.liveRev, c.deposed = n.liveRev, d.seen.rev
			if n.Live {
				c.liveSince = now
			}
		}
	}
}

func (d *detector) hears(now time.Duration, c *contact) bool {
	return c.echo > 0 && now-c.echo < d.timers.Silence
}

// hearsMajority counts the voters of the metadata store, this node too. One that is cut off may neither fence others
// nor return.
func (d *detector) hearsMajority(now time.Duration) bool {
	return d.majority(func(c *contact) bool { return d.hears(now, c) })
}

// majority reports whether this node and the others that count are a majority of the voters.
func (d *detector) majority(counts func(*contact) bool) bool {
	if d.voters == nil {
		heard := 1
		for _, c := range d.peers {
			heard += one(counts(c))
		}
		return 2*heard > len(d.peers)+1
	}

	heard, voters := 0, d.voters()
	for _, id := range voters {
		c := d.contact(id)
		counted := c != nil && counts(c)
		heard += one(id == d.self || counted)
	}
	return 2*heard > len(voters)
}

// suspects reports whether a node's registered process has ended, the node has been silent for too long, it holds up a
// change of settings, or it has been without the metadata store for too long.
func (d *detector) suspects(now time.Duration, v *View, c *contact) bool {
	if n := v.Node(c.id); n != nil && n.Epoch <= c.goneEpoch {
		return true
	}
	if now-max(c.echo, c.liveSince, d.connected) >= d.timers.Silence {
		return true
	}
	if c.holdsUpSettings && now-c.liveSince >= SettingsLease {
		return true
	}
	// Only time in which this node did reach the store counts: after an outage of the store, all return a moment apart.
	return c.noMetaSince > 0 && d.reachesMeta(now) &&
		now-max(c.noMetaSince, c.liveSince, d.reachedSince) >= d.timers.MetaSilence-d.metaLag()
}

// accused returns a live node that is to be fenced (T9), or NoNode.
func (d *detector) accused(now time.Duration, v *View) int32 {
	if !d.hearsMajority(now) {
		return NoNode
	}
	for _, c := range d.peers {
		objects := func(witness *contact) bool {
			return witness != c && d.hears(now, witness) && !slices.Contains(witness.last.Suspects, c.id)
		}
		if v.Live(c.id) && d.suspects(now, v, c) && !slices.ContainsFunc(d.peers, objects) {
			return c.id
		}
	}
	return NoNode
}

// heartbeats returns one for each of d.peers.
func (d *detector) heartbeats(now time.Duration, epoch int64, v *View) []peer.Heartbeat {
	h := peer.Heartbeat{NodeEpoch: epoch, Revision: int64(v.rev), NoEtcd: !d.reachesMeta(now), Sent: now,
		Probe: now < d.flush.until, Flush: d.flush.latest(now), Full: d.disk.noSpace, Hung: d.disk.hung.Load(),
		NearlyFull: d.disk.nearlyFull, Late: d.late}
	for _, c := range d.peers {
		if !d.hears(now, c) {
			h.Unheard = append(h.Unheard, c.id)
		}
		if d.suspects(now, v, c) {
			h.Suspects = append(h.Suspects, c.id)
		}
	}

	all := make([]peer.Heartbeat, len(d.peers))
	for i, c := range d.peers {
		all[i] = h
		all[i].Echo, all[i].EchoEpoch = c.last.Sent, c.last.NodeEpoch
		all[i].Deposed = int64(c.deposed)
	}
	return all
}
