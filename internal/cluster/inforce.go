package cluster

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/meta"
)

// A setting applies once it is acknowledged (R26). Take a deduplication window that node 1 lengthens in revision 70,
// for a partition that node 2 leads.
//
// Every heartbeat says up to which revision its sender has put the settings into force. Node 1 responds when nodes 2
// and 3 have reported 70, so a duplicate that follows the response meets the longer window.
//
// If node 2 is paused, it reports nothing. But a node takes writes only under a lease, which the heartbeats of a
// majority renew while they know of no settings that it lacks. So node 1 responds when nodes 1 and 3 have had 70 for
// the length of a lease. When node 2 wakes, its lease has ended, and it catches up with the metadata before a write.
//
// A fence ends the renewals too, so nobody waits for a node that was fenced a lease ago.

const (
	// SettingsLease is the longest that a node acts on its settings without word from a majority, and so the wait for a
	// paused node. It is no setting, because all nodes and releases must agree on it.
	SettingsLease = 1500 * time.Millisecond

	// inForceWaitMax ends a wait for which no majority reports. It is below the 10 s that some clients give a request.
	inForceWaitMax = 9 * time.Second
)

// inForce is how far the nodes have put the stored settings into force. Agent.mu guards all but leaseEnd.
type inForce struct {
	own        meta.Rev
	configured meta.Rev // of the latest change of settings that this node knows

	majority []reachedAt // the revisions that a majority has reached within the last lease, rising
	outlived meta.Rev    // one that a majority has had for longer

	everywhere meta.Rev      // on every node that can take a write; it only rises
	risen      chan struct{} // closed and replaced when everywhere rises

	leaseEnd atomic.Int64 // on the clock of Agent.now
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

// update draws the conclusions from the heartbeats that a detector has received.
func (f *inForce) update(now time.Duration, d *detector) {
	if d.seen == nil {
		return
	}
	f.renewLease(now, d)
	f.noteMajority(now, d)

	reported := min(f.own, d.seen.rev) // a later view may have more live nodes
	leasesEnded := f.outlived
	for _, c := range d.peers {
		fencedLongAgo := !d.seen.Live(c.id) && c.deposed <= f.outlived
		if fencedLongAgo {
			continue
		}

		reported = min(reported, c.inForce())
		if c.ignoresLeases() {
			leasesEnded = 0
		}
	}

	if rev := max(reported, leasesEnded); rev > f.everywhere {
		f.everywhere = rev
		close(f.risen)
		f.risen = make(chan struct{})
	}
}

// renewLease counts from the echo in a heartbeat, which was sent after that time. The last quarter of a lease is left
// unused, as a margin for the clocks. Heartbeats need no metadata store, so writes go on through an outage of that.
func (f *inForce) renewLease(now time.Duration, d *detector) {
	vouches := func(c *contact) bool {
		recent := c.echo > 0 && now-c.echo < SettingsLease/2
		return recent && c.last.Configured <= int64(f.own) && c.last.Deposed <= int64(d.seen.rev)
	}
	if d.majority(vouches) {
		f.leaseEnd.Store(int64(now + SettingsLease/4))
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

// ignoresLeases reports whether the node runs a release up to 0.7.0. That takes writes without a lease, and renews
// those of the others whatever they lack. While it is live, only a fence ends the wait for a node.
func (c *contact) ignoresLeases() bool { return c.last.Revision != 0 && c.last.InForce == 0 }

// inForce is the revision whose settings the node acts on. Releases up to 0.7.0 report only their view's, with which
// the settings of topics move.
func (c *contact) inForce() meta.Rev {
	if c.last.InForce == 0 {
		return meta.Rev(c.last.Revision)
	}
	return meta.Rev(c.last.InForce)
}
