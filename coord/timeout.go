package coord

import (
	"container/heap"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
)

// tick does what is due; the cost is that of what is due, however many ids there are.
func (s *shard) tick() {
	s.ticking.Store(false)
	if s.loading {
		return
	}
	now := s.c.clk.Mono()
	s.answerDue(now)
	s.expireAsks(now)
	for s.timers.FireNext(now) {
	}
	if s.offline {
		return
	}
	for len(s.deadlines) > 0 && s.deadlines[0].deadline <= now {
		e := s.deadlines[0]
		s.disarm(e)
		s.due(e)
	}
	s.tickJournal()
}

// due ends an Ongoing transaction that ran out of time, or forgets an id nobody used.
func (s *shard) due(e *entry) {
	now := s.c.clk.Mono()
	switch {
	case e.t.pending != noState || e.held > 0:
		s.armAt(e, now+retryFirst)
	case e.ends > now:
		s.keep(e)
		s.armAt(e, min(e.ends, now+s.keepEvery(e)))
	case e.t.state == Ongoing:
		s.timeout(e)
	default:
		if !s.prolong(e) {
			s.expire(e)
		}
	}
}

// keepEvery is how much of its time an Ongoing transaction may lose to a process death.
func (s *shard) keepEvery(e *entry) time.Duration {
	return max(keepLeast, time.Duration(e.t.timeoutMs)*time.Millisecond/keepShare)
}

// keep writes the record of an Ongoing transaction again, for the time it has left: what a process that dies has not
// written down is given anew, and deaths in a row would prolong a transaction without an end.
func (s *shard) keep(e *entry) {
	if s.busy(e) {
		return // a newer record is on its way
	}
	rec := s.record(e.id, &e.t, (e.ends - s.c.clk.Mono()).Milliseconds())
	s.append([]Record{rec}, false, func(base int64, err error) {
		if err == nil && s.entries[e.id] == e {
			e.offset = base
			s.appended(e, base, recordSize(rec))
		}
	}, func(error) {})
}

func (s *shard) timeout(e *entry) {
	st := next(e.t, event{kind: evTimeout, tv: s.c.cfg.TV, nowMs: s.c.clk.Wall(), fresh: s.spare})
	failed := func(code *kerr.Error) {
		s.armAt(e, s.c.clk.Mono()+retryMost)
		if f := s.c.cfg.Events.TimeoutFailed; f != nil && !e.overdue {
			e.overdue = true
			f(e.id, code)
		}
	}
	if st.do&needPID != 0 {
		s.withPID(func(code *kerr.Error) {
			switch {
			case e.t.state != Ongoing || s.entries[e.id] != e || e.t.isPrepared():
				return // somebody else moved it meanwhile, and armed what is due next
			case e.t.pending != noState || e.held > 0:
				s.armAt(e, s.c.clk.Mono()+retryFirst) // a partition more, or a decision that may be refused yet
			case code != nil:
				failed(code)
			default:
				s.timeout(e)
			}
		})
		return
	}
	early := e.t.past || e.t.orphaned // then its time has not run out
	s.took(st)
	s.change(e, st, nothing, func(code *kerr.Error) {
		if code != nil {
			failed(code)
			return
		}
		s.aborted(ByTimeout)
		if f := s.c.cfg.Events.TimedOut; f != nil && !early {
			f(e.info())
		}
		s.complete(e, false, nil)
	})
}

// prolong moves the deadline of an unused id unless it had passed by the confirmed setting, and reports whether it has.
// The deadline was set by the value of that time, which may have been a mistake.
func (s *shard) prolong(e *entry) bool {
	now := s.c.clk.Mono()
	confirmed := now - clock.Millis(s.c.cfg.Freshness.Staleness())
	if span, _ := s.full(&e.t); span > e.span {
		e.ends += span - e.span
		e.span = span
	}

	if e.ends <= confirmed {
		return false
	}
	s.armAt(e, now+max(e.ends-confirmed, time.Second)) // a node that is cut off gets no nearer
	return true
}

func (s *shard) expire(e *entry) {
	st := next(e.t, event{kind: evExpire, nowMs: s.c.clk.Wall(), fresh: -1})
	s.change(e, st, nothing, func(code *kerr.Error) {
		if code != nil {
			s.armAt(e, s.c.clk.Mono()+retryMost)
		}
	})
}

// full is the time a state has from its beginning, false if it has no end.
func (s *shard) full(t *txn) (time.Duration, bool) {
	switch {
	case t.isPrepared():
		return 0, false
	case t.state == Ongoing && (t.past || t.orphaned):
		return 0, true // its producer was fenced by a restore, or is gone, so nobody can commit it
	case t.state == Ongoing && t.timeoutMs != neverMs:
		return time.Duration(t.timeoutMs) * time.Millisecond, true
	case expirable(t.state):
		return time.Duration(s.c.cfg.idExpireMs()) * time.Millisecond, true
	}
	return 0, false
}

// arm sets the deadline of a state just entered from another; more partitions do not prolong a transaction.
func (s *shard) arm(e *entry, from State) {
	if from == Ongoing && e.t.state == Ongoing && !e.t.isPrepared() {
		return
	}
	e.overdue = false
	s.armRemaining(e, -1)
}

// armRemaining sets the deadline of a state that has remainingMs left, the whole if -1.
func (s *shard) armRemaining(e *entry, remainingMs int64) {
	d, ends := s.full(&e.t)
	if !ends {
		s.disarm(e)
		return
	}
	e.span = d
	if remainingMs >= 0 && remainingMs < d.Milliseconds() {
		d = time.Duration(remainingMs) * time.Millisecond
	}
	now := s.c.clk.Mono()
	if e.ends = now + d; e.t.state == Ongoing {
		d = min(d, s.keepEvery(e))
	}
	s.armAt(e, now+d)
}

// since takes off what has passed since a record was written. The wall clock may have been set: an open transaction
// loses no more by it than it could have lost without a record. An id keeps at least the last eighth of its time,
// unless the clock vouches for its age: each load would give it that anew, and frequent ones would keep it for ever.
func (s *shard) since(t *txn, remainingMs int64) int64 {
	d, ends := s.full(t)
	if !ends {
		return -1
	}
	most := d - d/keepShare
	if t.state == Ongoing {
		most = max(keepLeast, d/keepShare)
	}
	if remainingMs < 0 || remainingMs > d.Milliseconds() {
		remainingMs = d.Milliseconds()
	}
	if t.updateMs <= 0 {
		return remainingMs // it does not say when it was written
	}
	passed := clock.Age(s.c.clk, t.updateMs)
	if t.state == Ongoing { // it holds readers up, and to abort it early loses nothing that was acknowledged
		passed = max(s.c.clk.Wall()-t.updateMs, 0)
	} else if _, sure := s.c.clk.(*clock.Calm); sure {
		most = d
	}
	return max(remainingMs-min(passed, most.Milliseconds()), 0)
}

// remaining is what a record of e as it is now says about its time: milliseconds left, -1 if it has no end.
func (s *shard) remaining(e *entry) int64 {
	if e.slot < 0 {
		return -1
	}
	return max(0, (e.ends - s.c.clk.Mono()).Milliseconds())
}

// remainingOf is the same for the metadata e is about to get.
func (s *shard) remainingOf(e *entry, n *txn) int64 {
	if n.state == Ongoing && e.t.state == Ongoing && !n.isPrepared() {
		return s.remaining(e)
	}
	d, ends := s.full(n)
	if !ends {
		return -1
	}
	return d.Milliseconds()
}

func (s *shard) armAt(e *entry, at time.Duration) {
	e.deadline = at
	if e.slot < 0 {
		heap.Push(&s.deadlines, e)
		return
	}
	heap.Fix(&s.deadlines, e.slot)
}

func (s *shard) disarm(e *entry) {
	if e.slot >= 0 {
		heap.Remove(&s.deadlines, e.slot)
	}
}

// deadlineHeap holds the armed entries, the next one due first.
type deadlineHeap []*entry

func (h deadlineHeap) Len() int           { return len(h) }
func (h deadlineHeap) Less(i, j int) bool { return h[i].deadline < h[j].deadline }
func (h deadlineHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].slot, h[j].slot = i, j
}

// Push is heap.Interface's.
func (h *deadlineHeap) Push(x any) {
	e := x.(*entry)
	e.slot = len(*h)
	*h = append(*h, e)
}

// Pop is heap.Interface's.
func (h *deadlineHeap) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	e.slot = -1
	*h = old[:len(old)-1]
	return e
}
