package cluster

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/cluster/peer"
	"sekali/meta"
)

// A setting applies once it is acknowledged (R26). Take a deduplication window that node 1 lengthens in revision 70,
// for a partition that node 2 leads.
//
// Every heartbeat says up to which revision its sender has put the settings into force. Node 1 responds when nodes 2
// and 3 have reported 70, so a duplicate that follows the response meets the longer window.
//
// If node 2 lags, its lease ends: a node takes writes only under a lease, and renews none while it has heard of
// settings that it lacks. Its heartbeats then say that it awaits 70, and it catches up before the next write.
//
// If node 2 is paused, it says nothing, and its lease proves nothing, because a virtual machine's clock can stop with
// it. So once a majority has had 70 for the length of a lease, they fence node 2, however patient their timers are. Its
// former followers then commit nothing that it sends.
//
// Node 1 responds for a node that has not reported 70 only when a majority has had the change, or the fence, for the
// length of a lease. That covers what needs no follower, such as a partition with one replica, if the clock has run.

const (
	// SettingsLease is the longest that a node acts on its settings without word from a majority. It is no setting,
	// because all nodes and releases must agree on it.
	SettingsLease = 1500 * time.Millisecond

	// inForceWaitMax ends a wait for which no majority reports. It is below the 10 s that some clients give a request.
	inForceWaitMax = 9 * time.Second

	// renewal is how long a round of heartbeats extends a lease.
	renewal = SettingsLease / 4
)

// inForce is how far the nodes have put the stored settings into force. Agent.mu guards all but leaseEnd.
type inForce struct {
	own        meta.Rev
	configured meta.Rev // of the latest change of settings that this node knows
	heard      meta.Rev // the same, of all nodes that it has heard from

	majority []reachedAt // the revisions that a majority has reached within the last lease, rising
	outlived meta.Rev    // one that a majority has had for longer
	overdue  meta.Rev    // covers the changes of settings up to outlived

	everywhere meta.Rev      // on every node that can take a write; it only rises
	risen      chan struct{} // closed and replaced when everywhere rises

	leaseEnd atomic.Int64  // on the clock of Agent.now
	timely   time.Duration // when a majority last echoed a recent heartbeat
	probed   reachedAt     // the store's revision when the latest successful probe began
}

type reachedAt struct {
	rev meta.Rev
	at  time.Duration
}

// ChangesSettings reports whether a change concerns the settings of a topic, a group or a node, or which topic has a
// name.
func ChangesSettings(c meta.Change) bool {
	return slices.ContainsFunc(c.Ops, func(op meta.Op) bool {
		return strings.HasPrefix(op.Key, anyConfigPrefix) || strings.HasPrefix(op.Key, topicPrefix)
	})
}

// PutInForce says that this node acts on the settings of a revision. configured is the revision of the latest change
// of settings, and must have been read after that.
func (a *Agent) PutInForce(rev, configured meta.Rev) {
	a.mu.Lock()
	awaited := configured > a.inForce.own
	a.inForce.own, a.inForce.configured = rev, configured
	a.updateInForce(a.now())
	a.mu.Unlock()

	if awaited {
		a.wakeBeat.send()
	}
}

// AwaitInForce reports whether no node can take a write any more under older settings than those of a revision. It
// waits for that until ctx ends, and at most for inForceWaitMax.
func (a *Agent) AwaitInForce(ctx context.Context, rev meta.Rev) bool {
	ctx, cancel := clock.WithTimeout(ctx, a.cfg.Clock, inForceWaitMax)
	defer cancel()

	for {
		a.mu.Lock()
		reached, risen := a.inForce.everywhere >= rev, a.inForce.risen
		a.mu.Unlock()
		if reached {
			return true
		}

		select {
		case <-risen:
		case <-ctx.Done():
			return false
		case <-a.ctx.Done():
			return false
		}
	}
}

// MayLackSettings reports whether the node's lease had ended by a monotonic time, so that the others may have
// acknowledged settings without it. It takes no lock.
func (a *Agent) MayLackSettings(at time.Duration) bool { return int64(at) >= a.inForce.leaseEnd.Load() }

// ProbeForLease is for a node without a lease. It starts a probe of the metadata store, whose success extends the lease
// to the present moment, and returns how long a write should wait for that or for the heartbeats.
func (a *Agent) ProbeForLease() (patience time.Duration) {
	a.Probe()
	return a.cfg.Timers.Silence + SettingsLease
}

// updateInForce draws the conclusions from the heartbeats and probes so far. It needs a.mu.
func (a *Agent) updateInForce(now time.Duration) {
	f, d := &a.inForce, a.detector
	if d.seen == nil {
		return
	}

	ended := f.leaseEnd.Load()
	f.renewLease(now, d)
	if int64(now) >= ended && f.leaseEnd.Load() > ended && a.cfg.LeaseResumed != nil {
		a.cfg.LeaseResumed()
	}
	d.late = now-f.timely > renewal

	f.noteMajority(now, d)
	f.noteEverywhere(d)
}

// report adds to a heartbeat what the other nodes need to know of this one's settings.
func (f *inForce) report(now time.Duration, h *peer.Heartbeat) {
	h.InForce, h.Configured, h.Everywhere = int64(f.own), int64(f.configured), int64(f.everywhere)
	if int64(now) > f.leaseEnd.Load() {
		h.Awaits = int64(f.heard)
	}
}

// renewLease counts from the echo in a heartbeat, which was sent after that time. The last quarter of a lease is left
// unused, as a margin for the clocks. Heartbeats need no metadata store, so writes go on through an outage of that.
func (f *inForce) renewLease(now time.Duration, d *detector) {
	for _, c := range d.peers {
		f.heard = max(f.heard, meta.Rev(c.last.Configured))
	}

	recent := func(c *contact) bool { return c.echo > 0 && now-c.echo < SettingsLease/2 }
	if d.majority(recent) {
		f.timely = now
	}

	vouches := func(c *contact) bool { return recent(c) && c.last.Deposed <= int64(d.seen.rev) }
	switch {
	case f.own >= f.heard && d.majority(vouches):
		f.leaseEnd.Store(int64(now + renewal))
	case f.own >= f.probed.rev:
		f.leaseEnd.Store(max(f.leaseEnd.Load(), int64(f.probed.at)))
	}
}

// noteEverywhere raises everywhere, and marks the nodes that hold it back for too long.
func (f *inForce) noteEverywhere(d *detector) {
	// No write of the node is committed under older settings than those of this revision.
	bound := func(c *contact) meta.Rev {
		if fencedLongAgo := !d.seen.Live(c.id) && c.deposed <= f.outlived; fencedLongAgo {
			return f.own
		}
		return max(c.inForce(), min(meta.Rev(c.last.Awaits), f.outlived))
	}

	reported := d.seen.rev // a later view may have more live nodes
	var relayed meta.Rev   // the other end of a broken link reports only to the nodes between
	for _, c := range d.peers {
		reported = min(reported, bound(c))
		relayed = max(relayed, meta.Rev(c.last.Everywhere))
	}

	if rev := min(f.own, max(reported, relayed)); rev > f.everywhere {
		f.everywhere = rev
		close(f.risen)
		f.risen = make(chan struct{})
	}

	for _, c := range d.peers {
		c.holdsUpSettings = max(f.everywhere, bound(c)) < f.overdue
	}
}

func (f *inForce) noteMajority(now time.Duration, d *detector) {
	latest := f.outlived
	if n := len(f.majority); n > 0 {
		latest = f.majority[n-1].rev
	}
	if rev := d.inForceOnMajority(f.own); rev > latest {
		f.majority = append(f.majority, reachedAt{rev, now})
	}

	for len(f.majority) > 0 && now-f.majority[0].at >= SettingsLease {
		f.outlived = f.majority[0].rev
		f.overdue = min(f.outlived, f.configured)
		f.majority = f.majority[1:]
	}
}

// inForceOnMajority returns the highest revision that is in force here and on a majority.
func (d *detector) inForceOnMajority(own meta.Rev) (highest meta.Rev) {
	try := func(rev meta.Rev) {
		if rev > highest && d.majority(func(c *contact) bool { return c.inForce() >= rev }) {
			highest = rev
		}
	}

	try(own)
	for _, c := range d.peers {
		try(min(own, c.inForce()))
	}
	return highest
}

// inForce is the revision whose settings the node acts on. Releases up to 0.7.0 report only their view's, with which
// the settings of topics move.
func (c *contact) inForce() meta.Rev {
	if c.last.InForce == 0 {
		return meta.Rev(c.last.Revision)
	}
	return meta.Rev(c.last.InForce)
}
