package cluster

import (
	"context"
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
// If node 2 is paused, it is fenced, say in revision 73. Node 1 then responds when node 3 has reported 73. Node 2 can
// commit nothing from then on, because its followers know of the fence. That does not hold for a partition without
// followers. So node 2 also counts for how long the others cannot have fenced it, and after that time it catches up
// with the metadata before it takes a write.

// inForce is how far the nodes have put the stored settings into force. Agent.mu guards all but unfencedUntil.
type inForce struct {
	own        meta.Rev
	everywhere meta.Rev      // on every node that can take a write; it only rises
	risen      chan struct{} // closed and replaced when everywhere rises

	unfencedUntil atomic.Int64 // on the clock of Agent.now
}

// ChangesSettings reports whether a change concerns the settings of a topic, a group or a node, or which topic has a
// name.
func ChangesSettings(c meta.Change) bool {
	for _, op := range c.Ops {
		if strings.HasPrefix(op.Key, anyConfigPrefix) || strings.HasPrefix(op.Key, topicPrefix) {
			return true
		}
	}
	return false
}

// PutInForce says that this node acts on the settings of a revision. If those have changed, the other nodes are told
// at once, since a response may be waiting for that.
func (a *Agent) PutInForce(rev meta.Rev, changed bool) {
	a.mu.Lock()
	a.inForce.own = max(a.inForce.own, rev)
	a.mu.Unlock()

	if changed {
		a.wakeBeat.send()
	}
}

// AwaitInForce reports whether no node can take a write any more under older settings than those of a revision. It
// waits for that until ctx ends, and at most for as long as it takes to fence a node that does not follow.
func (a *Agent) AwaitInForce(ctx context.Context, rev meta.Rev) bool {
	ctx, cancel := clock.WithTimeout(ctx, a.cfg.Clock, a.cfg.Timers.MetaSilence+2*a.cfg.Timers.Silence)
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

// MayBeFenced reports whether the other nodes may have fenced this one by a monotonic time, unknown to it. They may
// then have acknowledged settings that it lacks. It takes no lock.
func (a *Agent) MayBeFenced(at time.Duration) bool {
	return int64(at) >= a.inForce.unfencedUntil.Load()
}

// raise notes a revision that is in force everywhere.
func (f *inForce) raise(rev meta.Rev) {
	if rev > f.everywhere {
		f.everywhere = rev
		close(f.risen)
		f.risen = make(chan struct{})
	}
}

// inForceEverywhere returns a revision that is in force on every node that can take a write, or 0.
func (d *detector) inForceEverywhere(now time.Duration, own meta.Rev) meta.Rev {
	if d.seen == nil {
		return 0
	}

	lowest := min(own, d.seen.rev) // a later view may have more live nodes
	var lastFence meta.Rev
	for _, c := range d.peers {
		// A fenced node that is in touch again takes itself for live until its view shows the fence.
		returned := d.hears(now, c) && !c.last.NoEtcd
		if d.seen.Live(c.id) || returned {
			lowest = min(lowest, c.inForce())
		} else {
			lastFence = max(lastFence, c.deposed)
		}
	}

	if lowest < lastFence {
		return 0
	}
	return lowest
}

// inForce is the revision whose settings the node acts on. Releases up to 0.7.0 report only their view's, with which
// the settings of topics move.
func (c *contact) inForce() meta.Rev {
	if c.last.InForce == 0 {
		return meta.Rev(c.last.Revision)
	}
	return meta.Rev(c.last.InForce)
}

// unfencedFor returns for how long from now on the others cannot fence this node without its view showing that.
//
// A fence needs a whole Silence without an echo, or a whole MetaSilence without the metadata store. The node gives
// itself a quarter of a Silence while it is half of one away from both. The last quarter allows for the heartbeats
// that are under way. While a majority lacks the store nothing can change, so writes go on through such an outage.
func (d *detector) unfencedFor(now time.Duration, v *View) time.Duration {
	soon := now + d.timers.Silence/2
	hasMeta := soon-d.reached < d.timers.MetaSilence

	vouches := func(c *contact) bool {
		return d.hears(soon, c) && c.last.Deposed <= int64(v.rev) && (hasMeta || c.last.NoEtcd)
	}
	if !d.majority(vouches) {
		return 0
	}
	return d.timers.Silence / 4
}

// updateInForce draws the conclusions of a heartbeat's time. It needs a.mu, and a detector that has observed v.
func (a *Agent) updateInForce(now time.Duration, v *View) {
	a.inForce.raise(a.detector.inForceEverywhere(now, a.inForce.own))

	if left := a.detector.unfencedFor(now, v); left > 0 {
		a.inForce.unfencedUntil.Store(int64(now + left))
	}
}
