package share

import (
	"slices"
	"time"
)

// Partition is the state of one group in one partition. It keeps only the unfinished records below the highest offset
// that it has dealt with, so its size does not depend on the backlog. Every series of changes ends with Settle.
//
// A record goes through these states:
//
//	available  Grant makes it acquired, and raises its count.
//	acquired   An accept makes it done, and a reject dead. A release or the end of its lock makes it available again,
//	           or dead if that was its last delivery.
//	dead       It waits for its dead letter. Without a topic for that, Settle drops it, parks it or lets it rest.
//	done       It has no run, and never returns.
//
// An acquired or dead record is staged while a transaction claims it, and only the marker ends that. Grant passes over
// an available record in four cases:
//
//	delayed    until a time that its header, its worker or the backoff has set
//	parked     until a redrive
//	lettered   until a redrive or a dismissal; it has its dead letter, and counts as done meanwhile
//	resting    for a pause after the delivery limit, if nobody has chosen what becomes of it, or after a failure on a
//	           full disk; a load ends that
//
// In the first three it waits. That is stored, takes no room in the window, and may move it to the shelf. An ordered
// queue also sets aside, as held, the available records that wait for their key; order.go has its rules.
type Partition struct {
	TP
	incarnation   int64
	epoch         int32 // of the leader whose log the offsets belong to; -1: not known
	committed     bool  // the acquired records were granted under read_committed
	end           int64 // offsets from here on are available, and were never delivered
	runs          runs  // offsets below end that are not in a run, on the shelf or held are done
	shelf         shelf
	held          held
	order         *order // nil: the queue is not ordered, or has had no fetch from this log
	strayReceipts Span   // covers the receipts of sessions whose lock has ended in a release
	reasons       reasons
	outline       []Batch
	times         []Waiting // the Times of the outlines
	dropped       int64     // Progress.Dropped
	expired       int64     // retention by time has asked for the offsets below it; not stored
	compaction    compaction
	extensible    bool // Settings.Delays has held; until then, times and reasons are not stored
	runTimes      bool // the page with the times of the runs is in use

	blocked    bool // a full window has stopped a grant
	backingOff []backingOff
	effects    Effects
}

// Effects are what the owner of a Partition has to act on.
type Effects struct {
	Changed bool // the stored state is out of date
	Freed   bool // a fetch that found nothing may find something now
	Died    bool // Dead has something new
	Dropped []Failed
	Pages   []int64       // the serials of pages that are new, changed or gone
	Expiry  time.Duration // when Expire is due, or Never

	Finished bool // a worker has finished a record
	Setbacks []Setback
}

// NewPartition returns a state with the Start, Done and Waiting of from, which must be Valid.
func NewPartition(from Progress, incarnation int64) *Partition {
	p := &Partition{TP: from.TP, incarnation: incarnation, epoch: -1, end: from.Start}
	p.compaction.fresh = true
	p.Continue(from)
	return p
}

// Continue adds the next Done and Waiting of a progress that is too large for one request. A repetition changes
// nothing. It reports false if the state has no room.
func (p *Partition) Continue(from Progress) bool {
	if len(p.runs) > 2*UnfinishedMax {
		return false
	}

	for _, s := range from.Done {
		p.extend(s.First)
		p.end = max(p.end, s.Last+1)
	}

	if n := len(from.Waiting); n > 0 && !p.hasSetAside(from.Waiting[0].First, from.Waiting[n-1].Last) {
		top := make(runs, n)
		for i, w := range from.Waiting {
			top[i] = runOf(w)
		}
		p.extend(top[n-1].Last + 1)
		p.overlay(top)
	}

	p.order = nil
	p.effects.Changed, p.effects.Freed = true, true
	return true
}

// hasSetAside reports whether any of these offsets is on the shelf or held, which makes a Continue a repetition.
func (p *Partition) hasSetAside(first, last int64) bool {
	s := Span{first, last, CountMax}
	return p.shelf.has(s) || p.held.has(s)
}

// Valid reports whether a partition can begin with this Start, Done and Waiting.
func (p *Progress) Valid() bool {
	next := p.Start
	for _, s := range p.Done {
		if !s.valid() || s.First < next {
			return false
		}
		next = s.Last + 1
	}

	next = 0
	for _, w := range p.Waiting {
		if !w.valid() || w.First < next {
			return false
		}
		next = w.Last + 1
	}

	return 0 <= p.Start && p.Start < OffsetMax && len(p.Done) <= 2*UnfinishedMax
}

// Incarnation tells this state from those before a reset.
func (p *Partition) Incarnation() int64 { return p.incarnation }

// Epoch is the latest leader epoch, or -1.
func (p *Partition) Epoch() int32 { return p.epoch }

// Weight is about how many bytes the state takes.
func (p *Partition) Weight() int {
	return 512 + 80*cap(p.runs) + 24*cap(p.outline) + 40*cap(p.times) + p.shelf.bytes + p.held.weight()
}

// extend gives a run to the undelivered offsets below end.
func (p *Partition) extend(end int64) {
	if end > p.end {
		p.runs = append(p.runs, run{Span: Span{First: p.end, Last: end - 1}})
		p.end = end
	}
}

func (p *Partition) set(r *run, s state) {
	r.become(s)
	p.order.touch(r.Span)
	p.effects.Changed = true
	p.effects.Freed = p.effects.Freed || s == available
	p.effects.Died = p.effects.Died || r.dead()
}

// release ends a lock. The record is dead if it has had so many deliveries.
func (p *Partition) release(r *run, limit int16) {
	r.undate()
	if r.session {
		p.strayReceipts = cover(p.strayReceipts, r.Span)
	}
	if r.excused {
		limit = CountMax
	}

	switch was := r.status; {
	case r.tries() >= limit || r.Count == CountMax: // the count cannot rise further, whatever the limit
		p.set(r, exhausted)
		r.reason = was.reason
	case was.due > atOnce: // it has a delay
		r.become(available) // not set, since nothing is freed yet
		r.due = was.due
		p.effects.Changed = true
		p.order.touch(r.Span)
	default:
		p.set(r, available)
	}
}

// fail is release for a delivery that has failed. The backoff applies unless the worker has named a delay.
func (p *Partition) fail(r *run, set *Settings) {
	r.undate()
	if r.due == 0 && set.Backoff > 0 {
		backoff := set.backoff(r.failures(set))
		r.due = set.after(backoff)
		p.backingOff = append(p.backingOff, backingOff{r.Span, backoff})
	}

	p.effects.Setbacks = append(p.effects.Setbacks, Setback{Span: r.Span, Due: r.due})
	r.forgive(set)
	if r.due > atOnce && set.keeps() { // the delay takes the place of a rest
		p.release(r, CountMax)
	} else {
		p.release(r, set.limit())
	}

	// Without a delay, a worker that cannot store its output would repeat the record's work at full speed.
	if set.DiskFull && r.is(available) && !r.waits() {
		r.until = Never // Settle ends the rest
	}
}

// failures is the number by which the backoff grows. On a full disk tries stands still, so all deliveries count.
func (r *run) failures(set *Settings) int16 {
	if set.DiskFull {
		return r.Count
	}
	return r.tries()
}

// forgive keeps a delivery that ends on a full disk from counting towards the limit.
func (r *run) forgive(set *Settings) {
	if set.DiskFull && r.tries() > 0 {
		r.base++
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

// Expire releases the records whose lock has ended, and wakes those that have rested or are due.
func (p *Partition) Expire(now time.Duration, set *Settings) {
	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.rests() && r.until <= now:
			p.wake(r)
		case r.waits():
			p.effects.Freed = p.effects.Freed || r.due <= set.Wall
		case !r.is(acquired) || r.until > now: // no lock has ended
		case r.loaded: // its session may have ended with a node, which is no failure of the worker
			p.release(r, CountMax)
		default:
			p.expire(r, set)
		}
	}

	p.effects.Freed = p.effects.Freed || p.shelf.due() <= set.Wall
}

func (p *Partition) wake(r *run) {
	r.until = 0
	p.effects.Freed = true
}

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
	if unproven := p.epoch < 0 && high < p.end; epoch <= p.epoch || unproven {
		return
	}

	if p.epoch >= 0 {
		p.returnAll(true)
	}
	p.epoch = epoch
	p.effects.Changed = true
	p.unlearn()
}

// Beyond reports whether the state has dealt with offsets from end on.
func (p *Partition) Beyond(end int64) bool { return p.end > end }

// Forget makes the offsets from end on undelivered, because other records have them now (Q6). The new incarnation
// voids all receipts. Nothing may be staged.
func (p *Partition) Forget(end, incarnation int64) {
	p.unshelve()
	p.DropCache()
	p.held.remove(Span{First: end, Last: OffsetMax - 1})

	keep := p.runs.split(end)
	p.runs, p.end = p.runs[:keep], end
	p.incarnation = incarnation
	p.effects.Changed = true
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
	p.committed = committed
	p.effects.Changed = true
	p.unlearn()
}

// Settle deals with the dead records if the group has no topic for them, and returns the effects since the last call.
func (p *Partition) Settle(now time.Duration, set *Settings) Effects {
	p.extensible = p.extensible || set.Delays
	p.spread()
	p.runs.compact()

	// Deal with the resting and the dead runs, and find the earliest end of a lock or rest, and of a delay.
	expiry, due := Never, Parked
	for i := range p.runs {
		r := &p.runs[i]
		if set.DiskFull {
			p.excuse(r)
		}

		kept := set.keeps() && r.tries() >= set.DeliveryLimit
		switch {
		case r.rests() && !kept && !set.DiskFull: // the settings have changed, or the disk has space again
			p.wake(r)
		case r.rests() && r.until == Never:
			r.until = set.restUntil(now, r.Count)
		case r.dead() && r.claims == 0:
			p.dispose(r, now, set)
		}
		p.adjustRipe(r, set.Wall)

		if r.is(acquired) || r.rests() {
			expiry = min(expiry, r.until)
		} else if r.waits() && r.due > set.Wall {
			due = min(due, r.due)
		}
	}

	p.runs.compact()
	p.dropStaleOrder(set)
	p.order.followMemory(set)
	p.review()
	p.holdScattered(set)
	if p.extensible {
		p.shelve(set)
	}

	if next := p.shelf.due(); next > set.Wall { // what is due already needs a fetch, not a timer
		due = min(due, next)
	}
	if due < Parked {
		expiry = min(expiry, now+time.Duration(min(due-set.Wall, DelayMax.Milliseconds()))*time.Millisecond)
	}

	p.pruneOutline()
	p.pruneTimes()

	e := p.effects
	e.Pages = slices.Concat(p.shelf.touched, p.held.seal(p.incarnation), p.sealRunTimes())
	p.shelf.touched = nil

	// A fetch that a full window has stopped may go on once there is room.
	if p.blocked {
		unfinished, window := p.unfinished(set)
		p.blocked = unfinished >= min(window, UnfinishedMax)
		e.Freed = e.Freed || !p.blocked
	}

	e.Expiry, e.Died = expiry, e.Died && set.DeadTopic != ""
	p.effects = Effects{}
	return e
}

// dispose decides what becomes of a dead record that no transaction claims.
func (p *Partition) dispose(r *run, now time.Duration, set *Settings) {
	switch {
	case set.DeadTopic != "": // it waits for its letter
		p.effects.Died = p.effects.Died || r.spent() // it may have been kept until now
	case r.spent(): // it can have no further delivery, and nobody has ordered to drop it
	case r.state == exhausted && set.keeps():
		p.set(r, available)
		r.until = set.restUntil(now, r.tries())
	case r.state == exhausted && set.Parks && p.extensible: // the older form of the state cannot store a parked record
		p.set(r, available)
		r.due = Parked
	default:
		p.drop(r, r.failed())
	}
}

// unfinished counts the delivered records that are not done and do not wait, and says how many there may be. Kept
// records widen the window, so that they hold up no others.
func (p *Partition) unfinished(set *Settings) (n, window int64) {
	for i := range p.runs {
		if r := &p.runs[i]; r.Count > 0 && r.state != done && !r.waits() {
			n += r.Len()
		}
	}
	return n, set.Window + p.keptInWindow(set).Records
}

// Kept are the records of a partition that have used up their deliveries, and that nobody has ordered to drop.
type Kept struct {
	Records     int64
	First, Last int64 // offsets
	Spent       int64 // of them, those that have had CountMax deliveries and get no more
	Delayed     int64 // of them, those that wait for a time, and so hold up no others
}

// Kept returns none if the group has a dead-letter topic.
func (p *Partition) Kept(set *Settings) Kept {
	k := p.keptInWindow(set)
	if !set.keeps() {
		return k
	}

	count := func(w Waiting) {
		if w.Due >= Parked || w.Count-w.Base < set.DeliveryLimit { // parked, or it has deliveries left
			return
		}
		if k.Records == 0 || w.First < k.First {
			k.First = w.First
		}
		k.Records += w.Len()
		k.Delayed += w.Len()
		k.Last = max(k.Last, w.Last)
	}

	for i := range p.runs {
		if r := &p.runs[i]; r.waits() {
			count(r.waiting())
		}
	}

	for _, page := range p.shelf.pages {
		if p.shelf.tallyOf(page).tries >= set.DeliveryLimit {
			for w := range page.entries(&p.shelf.bounds) {
				count(w)
			}
		}
	}

	return k
}

// keptInWindow is Kept without the delayed records.
func (p *Partition) keptInWindow(set *Settings) (k Kept) {
	for i := 0; set.DeadTopic == "" && i < len(p.runs); i++ {
		r := &p.runs[i]
		kept := r.spent() || (set.keeps() && r.overdue(set.DeliveryLimit))
		if !kept {
			continue
		}

		if k.Records == 0 {
			k.First = r.First
		}
		k.Records += r.Len()
		k.Last = r.Last
		if r.spent() {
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
