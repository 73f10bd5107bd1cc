package share

import (
	"slices"
	"time"
)

// Partition is the state of one group in one partition. It keeps only the unfinished records below the highest offset
// that it has dealt with, so its size does not depend on the backlog. Every series of changes ends with Settle.
type Partition struct {
	TP
	incarnation int64
	epoch       int32 // of the leader whose log the offsets belong to; -1: not known
	committed   bool  // the acquired records were granted under read_committed
	end         int64 // offsets from here on are available, and were never delivered
	runs        runs  // offsets below end that are in no run are done
	strays      Span  // covers the receipts of sessions whose lock has ended in a release
	outline     []Batch

	blocked bool // a full window has stopped a grant
	effects Effects
}

// Effects are what the owner of a Partition has to act on.
type Effects struct {
	Changed bool // the stored state is out of date
	Freed   bool // a fetch that found nothing may find something now
	Died    bool // Dead has something new
	Dropped []Failed
	Expiry  time.Duration // when Expire is due, or Never
}

// NewPartition returns a state with the Start and Done of from, which must be Valid.
func NewPartition(from Progress, incarnation int64) *Partition {
	p := &Partition{TP: from.TP, incarnation: incarnation, epoch: -1, end: from.Start}
	for _, s := range from.Done {
		p.extend(s.First)
		p.end = s.Last + 1
	}
	p.effects = Effects{Changed: true, Freed: true}
	return p
}

// Valid reports whether a partition can begin with this Start and Done.
func (p *Progress) Valid() bool {
	next := p.Start
	for _, s := range p.Done {
		if !s.valid() || s.First < next {
			return false
		}
		next = s.Last + 1
	}
	return 0 <= p.Start && p.Start < OffsetMax && len(p.Done) <= 2*UnfinishedMax
}

// Incarnation tells this state from those before a reset.
func (p *Partition) Incarnation() int64 { return p.incarnation }

// Epoch is the latest leader epoch, or -1.
func (p *Partition) Epoch() int32 { return p.epoch }

// Weight is about how many bytes the state takes.
func (p *Partition) Weight() int { return 256 + 40*cap(p.runs) + 24*cap(p.outline) }

// extend gives a run to the undelivered offsets below end.
func (p *Partition) extend(end int64) {
	if end > p.end {
		p.runs, p.end = append(p.runs, run{Span: Span{First: p.end, Last: end - 1}}), end
	}
}

func (p *Partition) set(r *run, s state) {
	r.become(s)
	p.effects.Changed = true
	p.effects.Freed = p.effects.Freed || s == available
	p.effects.Died = p.effects.Died || r.dead()
}

// release ends a lock. The record is dead if it has had so many deliveries.
func (p *Partition) release(r *run, limit int16) {
	if r.session {
		p.strays = cover(p.strays, r.Span)
	}
	if r.excused {
		limit = CountMax
	}
	if r.Count >= limit {
		p.set(r, exhausted)
	} else {
		p.set(r, available)
	}
}

// returnAll ends the locks of sessions, or all, whatever the delivery limit.
func (p *Partition) returnAll(sessionsOnly bool) {
	for i := range p.runs {
		if r := &p.runs[i]; r.is(acquired) && (r.session || !sessionsOnly) {
			p.release(r, CountMax)
		}
	}
}

// Expire releases the records whose lock has ended, and wakes those that have rested.
func (p *Partition) Expire(now time.Duration, set *Settings) {
	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.rests() && r.until <= now:
			p.wake(r)
		case !r.is(acquired) || r.until > now:
		case r.loaded:
			p.release(r, CountMax)
		default:
			p.release(r, set.limit())
		}
	}
}

func (p *Partition) wake(r *run) { r.until, p.effects.Freed = 0, true }

// Relock starts the locks of a loaded state again.
func (p *Partition) Relock(until time.Duration) {
	for i := range p.runs {
		r := &p.runs[i]
		if r.state == acquired {
			r.until, r.loaded = until, r.session
		}
		p.effects.Died = p.effects.Died || r.dead()
	}
}

// Lead adopts a newer leader epoch, whose log agrees with the state: the sessions of the old leader are gone. After a
// reset, only a leader that has all offsets of the state can vouch for them.
func (p *Partition) Lead(epoch int32, high int64) {
	if epoch <= p.epoch || p.epoch < 0 && high < p.end {
		return
	}
	if p.epoch >= 0 {
		p.returnAll(true)
	}
	p.epoch, p.outline, p.effects.Changed = epoch, nil, true
}

// Beyond reports whether the state has dealt with offsets from end on.
func (p *Partition) Beyond(end int64) bool { return p.end > end }

// Forget makes the offsets from end on undelivered, because other records have them now (Q6). The new incarnation
// voids all receipts. Nothing may be staged.
func (p *Partition) Forget(end, incarnation int64) {
	keep := p.runs.split(end)
	p.runs, p.end, p.outline = p.runs[:keep], end, nil
	p.incarnation, p.effects.Changed = incarnation, true
	p.returnAll(false)
}

// Isolate adopts an isolation level. Locks from before read_committed end, since they may be on aborted records.
func (p *Partition) Isolate(committed bool) {
	if committed == p.committed {
		return
	}
	if committed {
		p.returnAll(false)
	}
	p.committed, p.outline, p.effects.Changed = committed, nil, true
}

// Trim drops the available records below the log start. Dead ones still get their letters.
func (p *Partition) Trim(logStart int64) {
	p.extend(logStart)
	p.runs.edit(Span{Last: logStart - 1}, func(r *run) {
		if r.is(available) {
			p.drop(r, Failed{r.Span, Retention})
		}
	})
}

func (p *Partition) drop(r *run, why Failed) {
	p.effects.Dropped = append(p.effects.Dropped, why)
	p.set(r, done)
}

// Settle deals with the dead records if the group has no topic for them, and returns the effects since the last call.
func (p *Partition) Settle(now time.Duration, set *Settings) Effects {
	p.runs.compact()
	expiry := Never
	for i := range p.runs {
		r := &p.runs[i]
		if set.DiskFull {
			p.excuse(r)
		}
		switch {
		case r.rests() && !set.keeps():
			p.wake(r)
		case !r.dead() || r.claims > 0:
		case set.DeadTopic != "":
			p.effects.Died = p.effects.Died || r.spent() // it may have been kept until now
		case r.spent():
		case r.state == rejected || set.Drops():
			p.drop(r, r.failed())
		default:
			p.set(r, available)
			r.until = (now + set.rest(r.Count)).Truncate(set.Lock/8) + set.Lock/8 // rounded, so that runs can join
		}
		if r.is(acquired) || r.rests() {
			expiry = min(expiry, r.until)
		}
	}
	p.runs.compact()
	p.pruneOutline()
	e := p.effects
	if p.blocked {
		unfinished, window := p.unfinished(set)
		p.blocked = unfinished >= min(window, UnfinishedMax)
		e.Freed = e.Freed || !p.blocked
	}
	e.Expiry, e.Died = expiry, e.Died && set.DeadTopic != ""
	p.effects = Effects{}
	return e
}

// unfinished counts the delivered records that are not done, and says how many there may be. Kept records widen the
// window, so that they hold up no others.
func (p *Partition) unfinished(set *Settings) (n, window int64) {
	for i := range p.runs {
		if r := &p.runs[i]; r.Count > 0 && r.state != done {
			n += r.Len()
		}
	}
	return n, set.Window + p.Kept(set).Records
}

// Kept are the records of a partition that have used up their deliveries, and that nobody has ordered to drop.
type Kept struct {
	Records     int64
	First, Last int64 // offsets
	Spent       int64 // of them, those that have had CountMax deliveries and get no more
}

// Kept returns none if the group has a dead-letter topic.
func (p *Partition) Kept(set *Settings) (k Kept) {
	for i := 0; set.DeadTopic == "" && i < len(p.runs); i++ {
		r := &p.runs[i]
		if !r.spent() && (set.LimitChosen || !r.overdue(set.DeliveryLimit)) {
			continue
		}
		if k.Records == 0 {
			k.First = r.First
		}
		if k.Records, k.Last = k.Records+r.Len(), r.Last; r.spent() {
			k.Spent += r.Len()
		}
	}
	return k
}

// Taken reports whether a record is locked without a session.
func (p *Partition) Taken() bool {
	return slices.ContainsFunc(p.runs, func(r run) bool { return r.is(acquired) && !r.session })
}

// Dead returns the dead records that are not claimed.
func (p *Partition) Dead() (dead []Failed) {
	for i := range p.runs {
		if r := &p.runs[i]; r.dead() && r.claims == 0 {
			dead = append(dead, r.failed())
		}
	}
	return dead
}

// Progress summarises a settled state.
func (p *Partition) Progress() Progress {
	out := Progress{TP: p.TP, Start: p.end}
	for i, r := range p.runs {
		out.Start = min(out.Start, r.First)
		next := p.end
		if i+1 < len(p.runs) {
			next = p.runs[i+1].First
		}
		if next > r.Last+1 {
			out.Done = append(out.Done, Span{First: r.Last + 1, Last: next - 1})
		}
		switch {
		case r.claims > 0:
			out.Staged += r.Len()
		case r.state == acquired:
			out.Acquired += r.Len()
		case r.dead():
			out.Dead += r.Len()
		case r.Count > 0:
			out.Available += r.Len()
		}
	}
	return out
}
