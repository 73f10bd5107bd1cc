package cluster

import (
	"slices"
	"time"

	"sekali/internal/clock"
)

const (
	flushProbeEvery = 500 * time.Millisecond
	// flushProbeSpell is how long the probes go on after a sign of a slow disk.
	flushProbeSpell = 10 * time.Second
)

// flushProbe times one small flush after another. The flushes of records cannot be compared between nodes, since their
// sizes differ, and a demoted node may have none. No node probes until one has seen a sign of a slow disk.
type flushProbe struct {
	until time.Duration // the end of the spell in which this node asks all to probe
	began time.Duration // of the flush that is under way; 0: none
	took  time.Duration // the latest; 0: the node does not probe
}

// latest is how long the last flush took, or the present one so far if that is longer, so that one which hangs counts.
func (p *flushProbe) latest(now time.Duration) time.Duration { return max(p.took, p.underWay(now)) }

// underWay is how long the present flush has taken so far; 0 if there is none.
func (p *flushProbe) underWay(now time.Duration) time.Duration {
	if p.began == 0 {
		return 0
	}
	return now - p.began
}

// SuspectDisks says that a flush, here or on a follower, has taken longer than Timers.Stall.
func (a *Agent) SuspectDisks() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.detector.flush.until = a.now() + flushProbeSpell
}

// probeFlushes times flushes while this node or one that it hears asks for that. A slow flush, or a demotion for a
// slow disk, prolongs the spell.
func (a *Agent) probeFlushes() {
	d, p := a.detector, &a.detector.flush
	for clock.SleepUnless(a.cfg.Clock, flushProbeEvery, a.ctx.Done()) {
		a.mu.Lock()
		now := a.now()
		if p.took > d.timers.Stall || a.view().Demotion(a.cfg.ID) == SlowDisk {
			p.until = now + flushProbeSpell
		}

		if now < p.until || slices.ContainsFunc(d.peers, func(c *contact) bool { return d.hears(now, c) && c.last.Probe }) {
			p.began = now
			a.mu.Unlock()
			a.cfg.Flush()
			a.mu.Lock()
			p.began, p.took = 0, max(a.now()-now, 1)
		} else {
			p.took = 0
		}
		a.mu.Unlock()
	}
}
