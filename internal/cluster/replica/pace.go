package replica

import (
	"slices"
	"time"
)

// paceMemory is how long a slow flush of this node excuses its followers.
const paceMemory = 10 * time.Second

// pace is the longest of the recent flushes of this node's leaders.
type pace struct{ longest, at time.Duration }

func (p *pace) note(now, took time.Duration) {
	if took > 0 && (took >= p.longest || now-p.at >= paceMemory) {
		p.longest, p.at = took, now
	}
}

// stall is the limit for followers. One that has just begun a flush needs the time of two for the next batch, so where
// all disks are slow, a fixed limit would keep removing whichever follower is last.
func (p *pace) stall(now time.Duration, t Timers) time.Duration {
	if now-p.at >= 2*paceMemory {
		return t.Stall
	}
	return max(t.Stall, min(2*p.longest, t.Lag/2))
}

// ownFlush follows one flush of a leader at a time.
type ownFlush struct {
	end      int64         // that it is to reach
	since    time.Duration // never: the leader has flushed all that is awaited
	outrunAt time.Duration // when an ISR member was first ahead of it; never: none was
}

// timeFlush returns how long the leader's latest flush has taken so far, and whether it holds commits back: it is
// overdue, and an ISR member needed a fraction of that time. Where all disks are slow, another leader is no better.
func (l *leader) timeFlush(a *alarm, durable int64) (took time.Duration, slow bool) {
	own := &l.flush
	if own.since != never {
		took = a.now - own.since
	}

	if own.since == never || durable >= own.end {
		*own = ownFlush{end: l.awaited, since: never, outrunAt: never}
		if durable >= l.awaited {
			return took, false
		}
		own.since = a.now
	}

	ahead := slices.ContainsFunc(l.followers, func(f *progress) bool {
		return l.key.InISR(f.node.id) && f.acked >= own.end
	})
	if !ahead {
		a.elapsed(own.since, l.timers.SlowFlush) // so that a flush which hangs is reported too
		return took, false
	}

	a.elapsed(own.since, l.timers.SlowFlush/2) // early, so that the other disks have been timed when this one is judged

	own.outrunAt = min(own.outrunAt, a.now)
	return took, a.elapsed(own.since, max(l.timers.SlowFlush, 4*(own.outrunAt-own.since)))
}
