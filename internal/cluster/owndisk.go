package cluster

import (
	"sync/atomic"
	"time"

	"sekali/internal/cluster/peer"
)

// A node knows best that its disk is full or hangs, so it judges that itself. It acts on either only while another node
// is better off. Where all disks have the same trouble, leaders and clients therefore stay where they are.
//
// Such a trouble does not begin and end for all nodes at one instant, and each learns of its own a moment late. So the
// other node must have been better off throughout the time that the judgment covers (diskRecord).

const (
	// hangMemory is how long a call of WriteHangs counts. It outlasts the pause between two calls.
	hangMemory = time.Second

	// rejectionMemory is how long a disk counts as full that has rejected a write although it shows free space, as under
	// a quota. Only another write can tell that this is over.
	rejectionMemory = 30 * time.Second

	// roomFor is how long a disk must have had room before it counts as better than a full one. Retention frees the
	// replicas of a partition one after the other, and each node then has to measure its disk.
	roomFor = 5 * time.Second
)

// HangLimit returns how long a write may take before its disk is said to hang. stall is Timers.Stall.
func HangLimit(stall time.Duration) time.Duration { return max(2*time.Second, slowFactor*stall) }

// ownDisk is what a node knows of its disk.
type ownDisk struct {
	hangsUntil, rejectsUntil time.Duration

	noSpace    bool        // by measurement
	nearlyFull bool        // the same
	full       bool        // by measurement, or by a rejected write
	hung       atomic.Bool // see Agent.Hung
}

// diskRecord is what the heartbeats of another node have said of its disk. Each field is the time from which the disk
// counts as sound in that respect, unless a later heartbeat objects.
type diskRecord struct{ quickFrom, roomyFrom time.Duration }

func (r *diskRecord) note(now time.Duration, h *peer.Heartbeat, t Timers) {
	switch {
	case h.Flush > t.Stall: // a write that has hung here may have hung for the same reason
		r.quickFrom = now + HangLimit(t.Stall)
	case h.Flush == 0: // it has not begun to probe, and a probe that hangs looks quick until it exceeds Stall
		r.quickFrom = max(r.quickFrom, now+t.Stall+3*t.Heartbeat)
	}

	if h.Full || h.NearlyFull {
		r.roomyFrom = now + roomFor
	}
}

// WriteHangs says that a write to the node's disk is under way and has exceeded HangLimit.
func (a *Agent) WriteHangs() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.detector.disk.hangsUntil = a.now() + hangMemory
}

// WriteRejected says that the node's disk had no space for a write.
func (a *Agent) WriteRejected() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.detector.disk.rejectsUntil = a.now() + rejectionMemory
}

// Hung reports whether the node's disk hangs, and another node was fit to take over. Outdated then holds too.
func (a *Agent) Hung() bool { return a.detector.disk.hung.Load() }

// watchOwnDisk comes before each round of heartbeats. It needs a.mu.
func (a *Agent) watchOwnDisk(now time.Duration, v *View) {
	wasHung := a.Hung()
	a.detector.disk.nearlyFull = a.cfg.NearlyFull != nil && a.cfg.NearlyFull()
	a.detector.judgeOwnDisk(now, v, a.cfg.Full != nil && a.cfg.Full())

	switch hung := a.Hung(); {
	case hung && !wasHung:
		a.cfg.Log.Error("writes to the disk hang; this node sends its clients to the other nodes",
			"for", HangLimit(a.cfg.Timers.Stall))
	case wasHung && !hung:
		a.cfg.Log.Info("writes to the disk complete again")
	}
}

// judgeOwnDisk notes whether the disk is full, and whether it hangs. It begins to count as hung only when another node
// could take over, and then stays so until the hang ends.
func (d *detector) judgeOwnDisk(now time.Duration, v *View, noSpace bool) {
	own := &d.disk
	if noSpace {
		own.rejectsUntil = 0 // the measurement will tell when there is space again
	}
	own.noSpace = noSpace
	own.full = noSpace || now < own.rejectsUntil

	hangs := now < own.hangsUntil || d.flush.underWay(now) >= HangLimit(d.timers.Stall)
	prompt := func(c *contact) bool { return now >= c.disk.quickFrom }
	switch {
	case !hangs:
		own.hung.Store(false)
	case d.successor(now, v, prompt) != NoNode:
		own.hung.Store(true)
	}
}

// successor returns another node that could take over from this one and whose disk is fit, or NoNode.
func (d *detector) successor(now time.Duration, v *View, fit func(*contact) bool) int32 {
	for _, c := range d.peers {
		if d.hears(now, c) && v.eligible(c.id) && !c.last.NoEtcd && !c.last.Hung && fit(c) {
			return c.id
		}
	}
	return NoNode
}

// ownDemotion returns the changes by which this node demotes itself for its disk (T10), or none.
func (d *detector) ownDemotion(now time.Duration, v *View, self *Node) []*change {
	if d.disk.hung.Load() && self.Demoted != SlowDisk {
		return demote(v, d.self, self, SlowDisk)
	}
	if !d.disk.full || self.Demoted != "" {
		return nil
	}

	hasSpace := func(c *contact) bool { return now >= c.disk.roomyFrom && v.Demotion(c.id) != FullDisk }
	other := d.successor(now, v, hasSpace)
	if other == NoNode {
		return nil
	}
	return demote(v, other, self, FullDisk) // void if the other one is demoted first
}
