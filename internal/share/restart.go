package share

import "time"

// A receipt outlives a restart, and its worker cannot renew the lock while the node is down. So a load gives each lock
// its whole duration again (Relock). If every start did so, no lock would ever end in a program whose runs are shorter
// than that. A single node therefore does it once: the first start that finds a lock stores its end, and later starts
// keep to that end unless the worker has renewed the lock meanwhile.
//
// The end is stored as the time of the acquired run. That may also be a delay which a worker has named for a claimed
// record. The two need not be told apart: the record returns no earlier than that time in either case, and a
// release that knows only the delay merely skips one backoff.

// lostSessionsFactor times the delivery limit is when the end of a session by a restart gives a record up. The record
// may be what ends a program that has both the node and its worker, but a few restarts do not show that.
const lostSessionsFactor = 2

// Resume follows Relock at the start of a single node, after the open claims are staged. It stores the ends of the
// locks, and ends those whose time has passed.
func (p *Partition) Resume(now time.Duration, set *Settings) {
	latest := set.after(set.Lock)
	for i := range p.runs {
		switch r := &p.runs[i]; {
		case !r.is(acquired):
		case r.session: // the first fetch returns the others
			if set.DeadTopic != "" && r.tries()/lostSessionsFactor >= set.limit() {
				p.release(r, set.limit())
			}
		case r.due == 0 && set.Delays:
			r.due, r.dated = latest, true
			p.effects.Changed = true
		case r.due != 0 && r.due <= latest: // a later time is a worker's delay, which stays one
			r.dated = true
			r.until = min(r.until, now+time.Duration(max(r.due-set.Wall, 0))*time.Millisecond)
		}
	}

	p.Expire(now, set)
}

// undate forgets the stored end of a lock, so that it does not pass for a delay. It reports whether there was one.
func (r *run) undate() bool {
	was := r.dated
	if was {
		r.due, r.dated = 0, false
	}
	return was
}

// expire fails a delivery whose lock has ended. The backoff counts from a stored end, which may lie in a downtime.
func (p *Partition) expire(r *run, set *Settings) {
	then := *set
	if r.dated {
		then.Wall = min(r.due, set.Wall)
		p.effects.Freed = true // the backoff may be over already
	}
	p.fail(r, &then)
}
