package replica

import (
	"cmp"
	"slices"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
)

// A follower that has stalled must keep up for a probation before it is admitted again. That doubles with each stall
// until the follower has gone without one for probationMemory.
const (
	probationMin    = 2 * time.Second
	probationMax    = time.Minute
	probationMemory = 10 * time.Minute
)

// cause is why a member leaves the ISR. The earlier ones go first where the floor lets only some go.
type cause int

const (
	unreachable cause = iota // fenced, or its link broke
	stalled
	lagging
	causes
)

func (c cause) String() string { return [causes]string{"unreachable", "stalled", "lagging"}[c] }

type removal struct {
	follower *progress
	cause    cause
}

// owingSince returns since when floor members have had an offset or a confirm round that a follower lacks, or never.
func (l *leader) owingSince(f *progress, high int64) time.Duration {
	acked, confirmed := f.acked, f.confirmed
	if l.counts(f) { // a member has all that was decided with it, also if its session is new
		acked, confirmed = max(acked, high), max(confirmed, l.passed)
	}
	return min(l.flushed.passed(acked), l.settled.passed(max(confirmed, 0)))
}

// stalling reports whether a follower holds commits back for too long. A node that is busy gets more time than one that
// is silent.
func (l *leader) stalling(a *alarm, f *progress, high int64) bool {
	since, limit := l.owingSince(f, high), l.timers.Stall
	return a.elapsed(since, limit) &&
		(f.node.heard == never || a.elapsed(f.node.heard, limit) || a.elapsed(since, limit+limit/2))
}

// removals returns the members that should leave the ISR, as far as the floor allows (R8).
func (l *leader) removals(a *alarm, at plog.Position) (out []removal) {
	removable := len(l.key.ISR) - l.key.Floor
	if removable <= 0 {
		return nil
	}

	for _, f := range l.followers {
		switch {
		case !l.key.InISR(f.node.id):
		case !f.reachable():
			out = append(out, removal{f, unreachable})
		case l.stalling(a, f, at.High):
			out = append(out, removal{f, stalled})
		case a.elapsed(f.behindSince, l.timers.Lag):
			out = append(out, removal{f, lagging})
		}
	}

	slices.SortStableFunc(out, func(x, y removal) int {
		return cmp.Or(cmp.Compare(x.cause, y.cause), cmp.Compare(x.follower.acked, y.follower.acked))
	})
	return out[:min(len(out), removable)]
}

// admissions returns the followers that should enter the ISR. needed waives their probation: commits are held up
// without them.
func (l *leader) admissions(a *alarm, at plog.Position, needed bool) (out []*progress) {
	for _, f := range l.followers {
		if l.counts(f) || !l.admissible(f) {
			f.joining, f.steadySince = false, never
			continue
		}

		// The probation runs while the follower keeps up, and begins anew when it stalls. If it was joining, it has held
		// commits back, and gets a strike.
		owing := l.owingSince(f, at.High)
		if a.elapsed(owing, l.timers.Stall) {
			if f.joining {
				f.strike(a.now)
			}
			f.joining, f.steadySince = false, never
		} else if f.steadySince == never {
			f.steadySince = a.now
		}

		switch {
		case f.start < at.Start: // elected, it would bring deleted records back
		case !needed && f.node.slow: // it keeps up only while nothing is written
			f.joining = false
		case !needed && !a.elapsed(f.steadySince, f.probation): // still on probation
		case l.caughtUp(f, at.High):
			out = append(out, f)
		case f.acked >= l.start && a.now-owing < l.timers.Stall/4: // nearly there, so the high watermark waits for it
			f.joining = true
		}
	}
	return out
}

// admissible reports whether a follower may enter the ISR once it has caught up. Its acknowledgements must come from
// the incarnation that the view shows; the write of the proposal compares that again (R6).
func (l *leader) admissible(f *progress) bool {
	return f.acked != unknown && f.nodeEpoch == f.node.epoch && f.reachable() && !f.node.draining && !f.silent
}

// caughtUp reports whether a follower has all that may be committed. A new leader's high watermark can trail what its
// predecessor committed; the start of its epoch cannot (R3).
func (l *leader) caughtUp(f *progress, high int64) bool { return f.acked >= high && f.acked >= l.start }

// propose returns the proposal for these changes, if there are any, and puts it in force. It holds for the revision of
// the key that it was derived from and no other (R5).
func (l *leader) propose(now time.Duration, added []*progress, removed []removal) *cluster.Proposal {
	l.historyDue = l.historyDue && l.key.History().Epoch != l.history.Epoch
	if len(added)+len(removed) == 0 && !l.historyDue && !l.exposed() {
		return nil
	}

	p := &cluster.Proposal{TP: l.key.TP, Rev: l.key.Rev, Epochs: map[int32]int64{}, History: l.history}
	for _, f := range added {
		p.Epochs[f.node.id] = f.nodeEpoch
		f.probation = 0
		f.behindSince = never
	}
	for _, r := range removed {
		f := r.follower
		f.silent = r.cause != unreachable // or it might enter again as it is, and leave again at once
		if r.cause == stalled && f.acked != unknown {
			f.strike(now)
		}
	}

	for _, id := range l.key.Replicas {
		_, enters := p.Epochs[id]
		leaves := slices.ContainsFunc(removed, func(r removal) bool { return r.follower.node.id == id })
		if (enters || l.key.InISR(id)) && !leaves {
			p.ISR = append(p.ISR, id)
		}
	}
	l.proposed = p.ISR
	return p
}

// strike puts a follower on probation, unless it is already.
func (f *progress) strike(now time.Duration) {
	if f.probation > 0 && !f.joining {
		return
	}

	if now-f.struck > probationMemory {
		f.penalty = 0
	}
	f.penalty = min(max(2*f.penalty, probationMin), probationMax)
	f.probation = f.penalty
	f.struck = now
	f.steadySince = never
}
