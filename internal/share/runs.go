package share

import (
	"math"
	"slices"
	"sort"
	"time"
)

// state of a record. The values are stored.
type state uint8

const (
	available state = iota
	acquired
	rejected  // dead
	exhausted // dead
	done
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
	// claims counts the open claims, all of one transaction. With any the run is staged, and state is what it was before.
	claims int32
	until  time.Duration // the end of the lock, Never until the grant is committed; or the end of a rest
}

func (r *run) is(s state) bool { return r.state == s && r.claims == 0 }
func (r *run) dead() bool      { return r.state == rejected || r.state == exhausted }
func (r *run) become(s state)  { r.status = status{state: s} }

// rests reports whether an available run must wait for its next delivery. That is not stored, so a load ends it.
func (r *run) rests() bool { return r.is(available) && r.until != 0 }

// spent reports whether the run is dead because no receipt is left for it. No limit that can be set is that high, so
// it is never dropped for that.
func (r *run) spent() bool { return r.state == exhausted && r.Count == CountMax }

// overdue reports whether the run is unfinished after as many deliveries as the limit allows.
func (r *run) overdue(limit int16) bool {
	return r.state != done && r.state != rejected && (r.Count > limit || r.Count == limit && r.state != acquired)
}

// current reports whether a receipt with this count holds the run.
func (r *run) current(count int16) bool {
	return r.is(acquired) && r.Count == count && r.until != Never
}

func (r *run) failed() Failed {
	if r.state == rejected {
		return Failed{r.Span, Rejected}
	}
	return Failed{r.Span, DeliveryLimit}
}

// runs are disjoint and ascending.
type runs []run

// search returns the index of the first run that ends at or after an offset.
func (rs runs) search(offset int64) int {
	return sort.Search(len(rs), func(i int) bool { return rs[i].Last >= offset })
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
