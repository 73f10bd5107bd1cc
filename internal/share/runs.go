package share

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"
)

// state of a record. The values are stored.
type state uint8

const (
	available state = iota // for a delivery, unless it waits or rests
	acquired               // locked by one delivery
	rejected               // dead: a worker has given it up
	exhausted              // dead: its last delivery has failed
	done                   // never stored: Settle removes the run
)

// Never is later than any time.
const Never = time.Duration(math.MaxInt64)

// run is consecutive offsets that are alike.
type run struct {
	Span
	status
}

type status struct {
	state   state
	session bool // acquired through a session
	loaded  bool // and before a load: that session may have ended with its node
	excused bool // the broker may be why this delivery fails, as on a full disk, so that does not give the record up
	// deferred is how the worker has given a staged run back, or Gap if it has not. It is not stored.
	deferred AckType
	// claims counts the open claims, all of one transaction. With any the run is staged, and state is what it was before.
	claims int32
	until  time.Duration // the end of the lock, Never until the grant is committed; or the end of a rest
	// due is Waiting.Due, or 0. An acquired run has the time that its worker has named, in case its claim aborts.
	due    int64
	ripe   int64  // the end of its latest wait, for DueWork; 0: the record itself tells since when it is due
	base   int16  // Waiting.Base
	dated  bool   // due is the end of the lock instead; see restart.go
	taker  Taker  // of an acquired run
	ticket Ticket // of the fetch that has acquired the run
	reason string // why the worker has rejected or released the present delivery
}

func (r *run) is(s state) bool { return r.state == s && r.claims == 0 }
func (r *run) dead() bool      { return r.state == rejected || r.state == exhausted }

// become ends a state. The run is still due since the same time.
func (r *run) become(s state) { r.status = status{state: s, base: r.base, ripe: r.retrySince()} }

// retrySince is ripe for a run that has had a delivery. The time of any other is in its header, so it may forget that
// time in order to join its neighbours.
func (r *run) retrySince() int64 {
	if r.Count == 0 {
		return 0
	}
	return r.ripe
}

// tries is the number of deliveries that count towards the limit and the backoff.
func (r *run) tries() int16 { return r.Count - r.base }

// waits reports whether the run is delayed, parked or lettered. It then takes no room in the window.
func (r *run) waits() bool { return r.due != 0 && r.is(available) }

func (r *run) waiting() Waiting { return Waiting{r.Span, r.due, r.base} }
func runOf(w Waiting) run       { return run{w.Span, status{due: w.Due, base: w.Base}} }
func ripeRunOf(w Waiting) run   { return run{w.Span, status{ripe: w.Due, base: w.Base}} }

// rests reports whether an available run must wait for its next delivery. That is not stored, so a load ends it.
func (r *run) rests() bool { return r.is(available) && r.until != 0 }

// spent reports whether the run is dead because no receipt is left for it. No limit that can be set is that high, so
// it is never dropped for that.
func (r *run) spent() bool { return r.state == exhausted && r.Count == CountMax }

// overdue reports whether the run is unfinished after as many deliveries as the limit allows.
func (r *run) overdue(limit int16) bool {
	failures := r.tries()
	if r.state == acquired {
		failures--
	}
	return failures >= limit && r.state != done && r.state != rejected && !r.waits()
}

// current reports whether a receipt with this count holds the run.
func (r *run) current(count int16) bool {
	return r.is(acquired) && r.Count == count && r.until != Never
}

// claimed reports whether a transaction has claimed the delivery with this count.
func (r *run) claimed(count int16) bool {
	return r.state == acquired && r.claims > 0 && r.Count == count
}

func (r *run) failed() Failed {
	if r.state == rejected {
		return Failed{r.Span, Rejected, r.reason}
	}
	return Failed{r.Span, DeliveryLimit, r.reason}
}

// runs are disjoint and ascending.
type runs []run

// search returns the index of the first run that ends at or after an offset.
func (rs runs) search(offset int64) int {
	return sort.Search(len(rs), func(i int) bool { return rs[i].Last >= offset })
}

// at returns the run that has an offset, or nil.
func (rs runs) at(offset int64) *run {
	if i := rs.search(offset); i < len(rs) && rs[i].First <= offset {
		return &rs[i]
	}
	return nil
}

// overlapping returns the runs that have offsets of s, and the number of these offsets.
func (rs runs) overlapping(s Span) (_ runs, offsets int64) {
	from := rs.search(s.First)
	to := from
	for ; to < len(rs) && rs[to].First <= s.Last; to++ {
		offsets += min(rs[to].Last, s.Last) - max(rs[to].First, s.First) + 1
	}
	return rs[from:to], offsets
}

// split divides the run that spans an offset, and returns the index of the first run from that offset on.
func (rs *runs) split(offset int64) int {
	i := rs.search(offset)
	if i == len(*rs) || (*rs)[i].First >= offset {
		return i
	}

	*rs = slices.Insert(*rs, i, (*rs)[i])
	(*rs)[i].Last, (*rs)[i+1].First = offset-1, offset
	return i + 1
}

// edit calls fn for the parts of runs that lie in s.
func (rs *runs) edit(s Span, fn func(*run)) {
	for i, to := rs.split(s.First), rs.split(s.Last+1); i < to; i++ {
		fn(&(*rs)[i])
	}
}

// compact removes the runs that are done, and joins neighbours that are alike.
func (rs *runs) compact() {
	out := (*rs)[:0]
	for _, r := range *rs {
		switch n := len(out) - 1; {
		case r.state == done:
		case n >= 0 && out[n].Last+1 == r.First && out[n].Count == r.Count && out[n].status == r.status:
			out[n].Last = r.Last
		default:
			out = append(out, r)
		}
	}
	*rs = out
}

func (rs runs) sorted() runs {
	slices.SortFunc(rs, func(a, b run) int { return cmp.Compare(a.First, b.First) })
	return rs
}

// overlaid returns new runs: those of top, and what these leave of rs.
func (rs runs) overlaid(top runs) runs {
	out, next := make(runs, 0, len(rs)+len(top)), int64(0)
	// add appends the part of r up to last that out does not cover yet.
	add := func(r run, last int64) {
		r.First, r.Last = max(r.First, next), last
		if r.First <= r.Last {
			out = append(out, r)
			next = last + 1
		}
	}

	for _, r := range rs {
		for ; len(top) > 0 && top[0].First <= r.Last; top = top[1:] {
			add(r, top[0].First-1)
			add(top[0], top[0].Last)
		}
		add(r, r.Last)
	}
	return append(out, top...)
}
