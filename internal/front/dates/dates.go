// Package dates finds the time of the first committed record from an offset on. That is the age of what a group or a
// queue has yet to read, which no coordinator knows.
//
// It reads as a client, so the record may lie on another node or in the bucket. It remembers what it has read, also
// that only markers, aborted records or dropped duplicates follow an offset: a reader that stands still costs one read,
// however often it is asked about.
package dates

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
)

const (
	// Wait is how long Date waits for its reads.
	Wait = time.Second

	// readMax bounds one read. It outlasts Wait, so that a later call gets what a slow bucket has sent meanwhile.
	readMax     = 30 * time.Second
	retryAfter  = 30 * time.Second // of a failed read
	readsAtOnce = 16

	// askedWithin is how long a search through scheduled records goes on after the last question about its place.
	askedWithin = 15 * time.Second

	firstBytes = 16 << 10 // of a read that needs one record
	moreBytes  = 1 << 20  // of a read that has much to pass, such as scheduled or aborted records
)

// Source reads records (front.Caller).
type Source interface {
	Lend(ctx context.Context, from front.Position, o front.ReadOptions, to front.Borrower) (front.Page, error)
}

// Place is an offset in a partition.
type Place struct {
	TopicID   [16]byte
	Partition int32
	Offset    int64
	Variant   uint64 // keeps apart the asks whose Skips differ
}

// Ask is a question and, after Date, its answer.
type Ask struct {
	Place
	Topic string
	End   int64 // the last stable offset, or math.MaxInt64 if the caller does not know it

	// Skips, for NewDue, tells the records that are never due, or is nil. That of a place's first ask gets its records
	// in order. Such a place changes often, so a search passes only a few records until it is asked about again.
	Skips func(*front.Lent) bool

	Ms int64 // the time of the record; 0: there is none, it has none, or it is not known
	At int64 // the offset of that record, or else the first that may have one
	// SeenMs is when the Reader was first asked while a record could lie there, and 0 if none does. The record is at
	// least that old, even if it cannot be read or its timestamp lies in the future.
	SeenMs int64
	Start  int64 // the start of the log, if that was found above the place

	// Searching says that a read is due or under way, and has yet to find the end or a record, which for
	// NewDue must be due. It is not set after a failed read, nor at a new place that the call has left out.
	Searching bool

	known *entry
}

// entry is what is known of a place; under Reader.mu.
type entry struct {
	first int64 // no record lies between the place and this offset
	next  int64 // where a further read begins
	found bool  // first has a record

	sought, failed bool // a call has wanted a read; the last read has failed
	stuck          bool // the last read has not got any further

	ms, at, seenMs, start int64 // as in Ask
	failedMs              int64 // since when the reads from next on have failed

	skips func(*front.Lent) bool // it belongs to the read under way
	brief bool                   // it has skips, and only one call has asked

	open openTxns // of a Reader from NewBlocked; it belongs to the read under way

	call    uint64        // the latest that has asked
	asked   time.Duration // monotonic
	retry   time.Duration // monotonic; no read begins before it
	reading chan struct{} // closed when the read under way ends; nil without one
}

// Reader dates places. Any goroutine may call it.
type Reader struct {
	source  Source
	clk     clock.Clock
	dueOf   func(*front.Lent) int64 // nil: the timestamp counts
	blocked bool                    // from NewBlocked
	turns   chan struct{}

	mu    sync.Mutex
	calls uint64
	known map[Place]*entry
}

// New returns a Reader of timestamps.
func New(source Source, clk clock.Clock) *Reader {
	return &Reader{source: source, clk: clk, turns: make(chan struct{}, readsAtOnce), known: map[Place]*entry{}}
}

// NewDue returns a Reader of the times at which records are due. It reads on past those that are not due yet, up to
// the first that is, and reports the earliest time that it has met.
func NewDue(source Source, clk clock.Clock, dueOf func(*front.Lent) int64) *Reader {
	r := New(source, clk)
	r.dueOf = dueOf
	return r
}

// Date answers the asks, as far as the reads end within Wait.
//
// The offset of a busy reader is another in each call, and would cost a read each time. So of the places that no
// earlier call has named, only newMax are read: those that are furthest from their ends.
func (r *Reader) Date(ctx context.Context, asks []Ask, newMax int) {
	again, fresh := r.note(asks)
	if len(fresh) > newMax {
		slices.SortFunc(fresh, func(a, b *Ask) int { return cmp.Compare(b.End-b.Offset, a.End-a.Offset) })
		fresh = fresh[:newMax]
	}
	r.readAll(ctx, r.seek(append(again, fresh...)))

	wall := r.clk.Wall()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range asks {
		a, e := &asks[i], asks[i].known
		if e == nil || !e.found && e.next >= a.End { // another call may have asked up to a later end
			continue
		}

		a.Ms, a.SeenMs, a.Start = e.ms, e.seenMs, e.start
		a.At = max(e.at, e.first)

		mayHideDue := !r.complete(e, wall) && e.next < a.End
		a.Searching = e.seenMs > 0 && e.sought && !e.failed && (!e.found || mayHideDue && !e.stuck)
		if e.found && e.failed && e.next < a.End && e.failedMs < e.ms { // what cannot be read counts as due
			a.Ms, a.At = e.failedMs, e.next
		}
	}
}

// seek marks the entries of the asks that are to be read, and returns the asks.
func (r *Reader) seek(asks []*Ask) []*Ask {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, a := range asks {
		a.known.sought = true
	}
	return asks
}

// note gives each ask its entry. It returns one ask for each place that needs a read, by whether the place is new.
func (r *Reader) note(asks []Ask) (again, fresh []*Ask) {
	wall, now := r.clk.Wall(), r.clk.Mono()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++

	for i := range asks {
		a := &asks[i]
		if a.Offset >= a.End {
			continue
		}

		e, old := r.known[a.Place]
		if !old {
			e = &entry{first: a.Offset, next: a.Offset, skips: a.Skips}
			r.known[a.Place] = e
		}
		a.known = e
		if e.call == r.calls {
			continue
		}
		e.call, e.asked = r.calls, now
		e.brief = !old && a.Skips != nil

		if r.complete(e, wall) || e.next >= a.End {
			continue
		}
		e.seenMs = cmp.Or(e.seenMs, wall)

		switch {
		case now < e.retry:
		case old:
			again = append(again, a)
		default:
			fresh = append(fresh, a)
		}
	}
	return again, fresh
}

// complete reports whether no further record can change the answer.
func (r *Reader) complete(e *entry, wall int64) bool {
	return e.found && (r.dueOf == nil || e.ms <= wall)
}

// readAll begins the reads in their order, and waits for them. Those that have begun go on after the wait.
func (r *Reader) readAll(ctx context.Context, asks []*Ask) {
	if len(asks) == 0 {
		return
	}
	ctx, cancel := clock.WithTimeout(ctx, r.clk, Wait)
	defer cancel()

	var reads []<-chan struct{}
	for _, a := range asks {
		select {
		case r.turns <- struct{}{}:
			reads = append(reads, r.begin(a))
		case <-ctx.Done():
			return
		}
	}

	for _, ended := range reads {
		select {
		case <-ended:
		case <-ctx.Done():
			return
		}
	}
}

// begin reads a place, unless another call does, and gives the turn back afterwards.
func (r *Reader) begin(a *Ask) (ended <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := a.known
	if e.reading != nil {
		<-r.turns
		return e.reading
	}

	e.reading = make(chan struct{})
	from := front.Position{Topic: a.Topic, Partition: a.Partition, Offset: e.next}
	options := front.ReadOptions{MaxBytes: firstBytes, TopicID: a.TopicID, OneFetch: true}
	if e.found {
		options.MaxBytes = moreBytes
	}

	go func() {
		if r.blocked {
			r.learn(e, r.readBlocked(e, from, options))
		} else {
			r.learn(e, r.search(e, from, options))
		}
		<-r.turns
	}()
	return e.reading
}

// result is the outcome of one read.
type result struct {
	found       bool
	unread      bool // the log goes on after next
	first, next int64
	ms, at      int64
	err         error
}

// search reads until it has the answer or the end, in fetches that grow. After each it keeps how far it has come, and
// lets the other places have a turn.
func (r *Reader) search(e *entry, from front.Position, options front.ReadOptions) result {
	for {
		got := r.read(from, options, e.skips)
		if !got.unread || !r.pass(e, got, options.MaxBytes) {
			return got
		}

		<-r.turns
		r.turns <- struct{}{}
		from.Offset, options.MaxBytes = got.next, min(4*options.MaxBytes, moreBytes)
	}
}

// pass takes in a fetch of so many bytes that has not reached the end, and reports whether the search goes on.
func (r *Reader) pass(e *entry, got result, bytes int) bool {
	wall, now := r.clk.Wall(), r.clk.Mono()
	r.mu.Lock()
	defer r.mu.Unlock()

	e.next, e.failed, e.stuck = got.next, false, false
	if got.found {
		e.meet(got, wall)
	} else if !e.found {
		e.first = got.next
	}

	wanted := now-e.asked < askedWithin && (!e.brief || bytes < moreBytes)
	return !e.found || !r.complete(e, wall) && wanted
}

// meet takes in a read that has found a record.
func (e *entry) meet(got result, wall int64) {
	if !e.found {
		e.found, e.first = true, got.first
		e.ms, e.at = got.ms, got.at
		e.seenMs = cmp.Or(e.seenMs, wall) // another call's read may have found none since this one was noted
	}
	if got.ms < e.ms {
		e.ms, e.at = got.ms, got.at
	}
	e.next = got.next
}

func (r *Reader) read(from front.Position, options front.ReadOptions, skips func(*front.Lent) bool) (got result) {
	ctx, cancel := clock.WithTimeout(context.Background(), r.clk, readMax)
	defer cancel()

	take := func(record *front.Lent) (more bool) {
		ms := max(record.Time.UnixMilli(), 0)
		if r.dueOf != nil {
			ms = r.dueOf(record)
		}
		if skips != nil && skips(record) {
			ms = math.MaxInt64
		}

		if !got.found || ms < got.ms {
			got.ms, got.at = ms, record.Offset
		}
		if !got.found {
			got.found, got.first = true, record.Offset
		}
		return r.dueOf != nil && ms > r.clk.Wall()
	}

	page, err := r.source.Lend(ctx, from, options, front.Borrower{Take: take, Until: math.MaxInt64})
	got.next, got.err = page.Next.Offset, err
	got.unread = (!got.found || err == nil) && from.Offset < got.next && got.next < page.End
	return got
}

// learn ends the read of an entry.
func (r *Reader) learn(e *entry, got result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(e.reading)
	if got.err != nil && !e.failed {
		e.failedMs = r.clk.Wall()
	}
	e.reading, e.failed = nil, got.err != nil
	e.stuck = got.next <= e.next && !got.unread

	failure, _ := errors.AsType[*front.Error](got.err)
	switch {
	case errors.Is(got.err, front.ErrOutOfRange) && failure != nil && failure.Start > e.next:
		e.start = failure.Start
	case got.err != nil:
		e.retry = r.clk.Mono() + retryAfter
	case got.found:
		e.meet(got, r.clk.Wall())
	case e.found, got.unread:
		e.next = got.next
	case r.blocked: // first stays, since a record that was passed may yet be committed
		e.next, e.seenMs = got.next, 0
	default:
		e.first, e.next, e.seenMs = got.next, got.next, 0
	}
}

// Recall returns what earlier calls have found at a place, which may have been deleted since: the first offset from
// there on that is not known to lack a record, and whether it is known to have one. It reads nothing.
func (r *Reader) Recall(at Place) (first int64, isRecord bool) {
	now := r.clk.Mono()
	r.mu.Lock()
	defer r.mu.Unlock()

	// Each deletion has moved the question on to the new start, so the entries form a chain.
	for e := r.known[at]; e != nil; e = r.known[at] {
		e.asked = now
		if e.found || e.first == at.Offset {
			return e.first, e.found
		}
		at.Offset = e.first
	}
	return at.Offset, false
}

// Forget drops the places that nobody has asked about for so long. The Reader's owner calls it from time to time.
func (r *Reader) Forget(unused time.Duration) {
	now := r.clk.Mono()
	r.mu.Lock()
	defer r.mu.Unlock()

	for at, e := range r.known {
		if now-e.asked > unused {
			delete(r.known, at)
		}
	}
}
