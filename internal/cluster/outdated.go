package cluster

import (
	"slices"
	"time"
)

// A node without the metadata store cannot see that it was deposed. It commits nothing then (R2), but its clients would
// wait for it until their own timers run out. So it goes by the heartbeats of the others.

// outdatedBeats is for how many heartbeats in a row a view must seem outdated. After a pause of the process it seems so
// only because nothing has arrived yet.
const outdatedBeats = 3

// Outdated reports whether other nodes may have taken over leaderships that this node's view still shows as its own.
// It holds too while the node is Hung, which may keep its view from moving.
func (a *Agent) Outdated() bool { return a.outdated.Load() }

// noteDeposed takes the step to a view, and notes which of the other nodes lose a leadership by it.
func (d *detector) noteDeposed(v *View) {
	old := d.seen
	if old != nil && old.rev >= v.rev {
		return
	}
	d.seen = v
	if old == nil {
		return
	}

	for _, tp := range v.Diff(old) {
		was, is := old.Partition(tp), v.Partition(tp)
		if was == nil || is == nil {
			continue
		}
		if was.Leader == is.Leader && was.LeaderEpoch == is.LeaderEpoch {
			continue
		}

		for _, c := range d.peers {
			// Any replica may have led an epoch that lies between the two views.
			mayHaveLed := is.LeaderEpoch > was.LeaderEpoch+1 && was.HasReplica(c.id)
			if c.id == was.Leader || mayHaveLed {
				c.deposed = v.rev
			}
		}
	}
}

// outdated reports whether a node that is out of touch with the metadata store must assume that it was deposed.
func (d *detector) outdated(now time.Duration, v *View) bool {
	knowsMore := func(c *contact) bool { return d.hears(now, c) && c.last.Deposed > int64(v.rev) }
	switch {
	case d.reachesMeta(now):
		return false
	case !d.hearsMajority(now), slices.ContainsFunc(d.peers, knowsMore):
		return true
	case now-d.reached < 2*d.timers.MetaSilence:
		return false
	}

	// If the others had the store, they would have fenced this node by now. A node that says that they have not, or
	// that is stuck at the same revision, shows that the store is slow or down for all, and clients are served on.
	return !d.majority(func(c *contact) bool {
		h := &c.last
		notFenced := h.Deposed != 0 && v.Live(d.self)
		stuckToo := h.NoEtcd && h.Revision <= int64(v.rev)
		return d.hears(now, c) && (notFenced || stuckToo)
	})
}
