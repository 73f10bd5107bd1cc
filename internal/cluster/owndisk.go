package cluster

import (
	"sync/atomic"
	"time"
)

// A node knows best that its disk is full or hangs, so it judges that itself. It acts on either only while another node
// is better off. Where all disks have the same trouble, leaders and clients therefore stay where they are.

const (
	// hangMemory is how long a call of WriteHangs counts. It outlasts the pause between two calls.
	hangMemory = time.Second

	// rejectionMemory is how long a disk counts as full that has rejected a write although it shows free space, as under
	// a quota. Only another write can tell that this is over.
	rejectionMemory = 30 * time.Second
)

// HangLimit returns how long a write may take before its disk is said to hang. stall is Timers.Stall.
func HangLimit(stall time.Duration) time.Duration { return max(2*time.Second, slowFactor*stall) }

// ownDisk is what a node knows of its disk.
type ownDisk struct {
	hangsUntil, rejectsUntil time.Duration

	noSpace bool        // by measurement
	full    bool        // by measurement, or by a rejected write
	hung    atomic.Bool // see Agent.Hung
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
	prompt := func(c *contact) bool { return c.last.Flush <= d.timers.Stall }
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

// ownDemotion returns the changes by which this node demotes itself for its disk (T10), or none. It does not leave that
// to the others, which may run a release that does not know these causes.
func (d *detector) ownDemotion(now time.Duration, v *View, self *Node) []*change {
	if d.disk.hung.Load() && self.Demoted != SlowDisk {
		return demote(v, d.self, self, SlowDisk)
	}
	if !d.disk.full || self.Demoted != "" {
		return nil
	}

	hasSpace := func(c *contact) bool { return !c.last.Full && v.Demotion(c.id) != FullDisk }
	other := d.successor(now, v, hasSpace)
	if other == NoNode {
		return nil
	}
	return demote(v, other, self, FullDisk) // void if the other one is demoted first
}
