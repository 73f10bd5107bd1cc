package cluster

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/clock"
)

// A demoted node stays live and keeps its copies, but leads only what no other node can. The mark is in its live key.
// Rewriting that key ends all its terms (R4) and makes it the last choice for the controller, in every release.
//
// Another node sets the mark, since a slow or badly connected one may not get a write through; owndisk.go has the marks
// that a node sets itself. The node itself takes the mark off. No timer of this file bears on safety.

// Demotion says why a node is demoted; empty: it is not.
type Demotion string

const (
	// SlowDisk is a node whose flushes keep exceeding Timers.Stall while those of a majority do not, or whose disk
	// hangs. Both have one mark, since release 0.4.0 replaces any other mark of a node whose flushes take long.
	SlowDisk Demotion = "slow_disk"
	// FullDisk is a node that rejects records for lack of space. The mark has no probation: it may be the node whose
	// space lets writes resume, and the measurement of free space has a margin against flapping.
	FullDisk Demotion = "full_disk"
	// BrokenLink is one end of a broken link. If both ends went on leading, a coordinator on one could never reach the
	// partitions on the other.
	BrokenLink Demotion = "broken_link"
	// SlowLink is a node whose heartbeats take too long for a lease, so that each write waits for the metadata store.
	SlowLink Demotion = "slow_link"
)

const (
	// A disk is slow if it takes slowFactor times as long as the others for slowSilences times Timers.Silence. The
	// factor keeps disks that all hover around the limit from demoting each other.
	slowFactor, slowSilences = 4, 4

	// lateMax is for how long a node may lack a lease because of its links.
	lateMax = 2 * SettingsLease

	// A demoted node must be sound for a probation, which doubles until it has not been demoted for probationMax.
	probationMin = 10 * time.Second
	probationMax = 10 * time.Minute
)

// Demotion is empty for a node that is not live.
func (v *View) Demotion(id int32) Demotion {
	if n := v.Node(id); n != nil {
		return n.Demoted
	}
	return ""
}

func (v *View) demoted(id int32) bool { return v.Demotion(id) != "" }

// demotedForDisk reports whether a node's disk would hold up writes even if the node only followed.
func (v *View) demotedForDisk(id int32) bool {
	return v.Demotion(id) == SlowDisk || v.Demotion(id) == FullDisk
}

// compareDisks notes since when each other node's disk is slow.
func (d *detector) compareDisks(now time.Duration) {
	for _, c := range d.peers {
		quick := func(took time.Duration) bool { return took > 0 && took < min(d.timers.Stall, c.last.Flush/slowFactor) }
		slow := d.hears(now, c) && c.last.Flush > d.timers.Stall && quick(d.flush.latest(now)) &&
			d.majority(func(other *contact) bool { return d.hears(now, other) && quick(other.last.Flush) })
		if !slow {
			c.slowSince = 0
		} else if c.slowSince == 0 {
			c.slowSince = now
		}
	}
}

// noteLate takes a heartbeat's Late. The time counts only between arrivals: an outage that the timers are to ride out
// makes a node late too, but its heartbeats then arrive all at once.
func (c *contact) noteLate(now time.Duration, late bool) {
	if !late {
		c.lateSince = 0
	} else if c.lateSince == 0 {
		c.lateSince = now
	}
	c.staysLate = late && now-c.lateSince >= lateMax
}

// demotion returns the changes that demote another node (T10), or none.
func (d *detector) demotion(now time.Duration, v *View, metaLeader int32) []*change {
	for _, c := range d.peers {
		n := v.Node(c.id)
		staysSlow := c.slowSince > 0 && now-c.slowSince >= slowSilences*d.timers.Silence
		switch {
		case !v.Live(c.id) || !d.hears(now, c):
		case (staysSlow || c.last.Hung) && n.Demoted != SlowDisk:
			return demote(v, d.self, n, SlowDisk)
		case n.Demoted != "":
			// The controller is the node with the oldest live key. If that is a demoted one, rewriting its key hands the
			// role to another.
			if v.Controller() == c.id && !v.demoted(d.self) { // the others have restarted since
				return demote(v, d.self, n, n.Demoted)
			}
		case c.staysLate && !d.late && !v.demoted(d.self):
			return demote(v, d.self, n, SlowLink)
		default:
			for _, other := range d.peers {
				if d.hears(now, other) && v.Live(other.id) && !v.demoted(other.id) && c.givesWayTo(other, metaLeader) {
					return demote(v, other.id, n, BrokenLink) // void if the other end is demoted first
				}
			}
		}
	}
	return nil
}

// givesWayTo reports whether the link between two nodes is broken, and c is the end to demote. Both must say so, which
// a frozen node does not. The end that hears fewer nodes gives way, or else the one that has lost the store's leader.
func (c *contact) givesWayTo(other *contact, metaLeader int32) bool {
	misses := func(c *contact, id int32) bool {
		return slices.Contains(c.last.Unheard, id) && slices.Contains(c.last.Suspects, id)
	}
	return misses(c, other.id) && misses(other, c.id) && cmp.Or(len(c.last.Unheard)-len(other.last.Unheard),
		one(other.id == metaLeader)-one(c.id == metaLeader), cmp.Compare(c.id, other.id)) > 0
}

// unheard returns the other live nodes that this one does not hear.
func (d *detector) unheard(now time.Duration, v *View) (ids []int32) {
	for _, c := range d.peers {
		if v.Live(c.id) && !d.hears(now, c) {
			ids = append(ids, c.id)
		}
	}
	return ids
}

// Unheard returns the live nodes with which this one exchanges no heartbeats.
func (a *Agent) Unheard() []int32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.detector.unheard(a.now(), a.view())
}

// probation times the end of a node's own demotion.
type probation struct {
	length, ends time.Duration // ends is 0 while the node is not demoted
	last         time.Duration // when it was last seen demoted
}

// passed reports whether a demoted node has been sound for long enough.
func (p *probation) passed(now time.Duration, demoted, sound bool) bool {
	if !demoted {
		p.ends = 0
		return false
	}

	// A new demotion begins, and doubles the probation.
	if p.ends == 0 {
		if now-p.last >= probationMax {
			p.length = 0
		}
		p.length = min(max(2*p.length, probationMin), probationMax)
	}

	p.last = now
	if p.ends == 0 || !sound {
		p.ends = now + p.length
	}
	return now >= p.ends
}

// betterMetaLeader returns a voter that should lead the metadata store in this node's place, or NoNode: it is not
// demoted, and this node is demoted or hears fewer nodes. That is a strict order, so the leadership cannot circle.
func (d *detector) betterMetaLeader(now time.Duration, v *View) int32 {
	best := NoNode

	// fewest is the number of unheard nodes that a better leader must stay below. A demotion raises it for all.
	fewest := len(d.peers) * one(v.demoted(d.self))
	for _, c := range d.peers {
		fewest += one(!d.hears(now, c))
	}

	for _, c := range d.peers {
		if d.hears(now, c) && v.eligible(c.id) && !v.demoted(c.id) && len(c.last.Unheard) < fewest &&
			c.last.Flush <= d.timers.Stall && slices.Contains(d.voters(), c.id) {
			best, fewest = c.id, len(c.last.Unheard)
		}
	}
	return best
}

// steerMetaLeader hands the leadership of the metadata store to a better node. A member talks to the leader alone, so
// both ends of a broken link have the store only while a third node leads it.
func (a *Agent) steerMetaLeader() {
	for last := NoNode; clock.SleepUnless(a.cfg.Clock, a.cfg.Timers.Silence/4, a.ctx.Done()); {
		next := NoNode
		if a.cfg.MetaLeader() == a.cfg.ID {
			a.mu.Lock()
			next = a.detector.betterMetaLeader(a.now(), a.view())
			a.mu.Unlock()
		}

		// It takes two looks, since the nodes notice a silent or returning one a moment apart.
		if next != NoNode && next == last {
			err := a.cfg.MoveMetaLeader(a.ctx, next)
			a.cfg.Log.Info("asked a node with better links or a quicker disk to lead etcd", "node", next, "err", err)
			clock.SleepUnless(a.cfg.Clock, a.cfg.Timers.MetaSilence, a.ctx.Done()) // each attempt holds up all writes
			next = NoNode
		}
		last = next
	}
}
