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

	firstBytes = 16 << 10 // of a read that needs one record
	moreBytes  = 1 << 20  // of a read that looks for a due record among scheduled ones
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
}

// Ask is a question and, after Date, its answer.
type Ask struct {
	Place
	Topic string
	End   int64 // the last stable offset, or math.MaxInt64 if the caller does not know it

	Ms int64 // the time of the record; 0: there is none, it has none, or it is not known
	// SeenMs is when the Reader was first asked while a record could lie there, and 0 if none does. The record is at
	// least that old, even if it cannot be read or its timestamp lies in the future.
	SeenMs int64
	Start  int64 // the start of the log, if that was found above the place

	known *entry
}

// entry is what is known of a place; under Reader.mu.
type entry struct {
	first int64 // no record lies between the place and this offset
	next  int64 // where a further read begins
	found bool  // first has a record

	ms, seenMs, start int64 // as in Ask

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
	tails   tails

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
	r.readAll(ctx, append(again, fresh...))

	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range asks {
		if a := &asks[i]; a.known != nil {
			a.Ms, a.SeenMs, a.Start = a.known.ms, a.known.seenMs, a.known.start
		}
	}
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
			e = &entry{first: a.Offset, next: a.Offset}
			r.known[a.Place] = e
		}
		a.known = e
		if e.call == r.calls {
			continue
		}
		e.call, e.asked = r.calls, now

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
	options := front.ReadOptions{MaxBytes: firstBytes, TopicID: a.TopicID}
	if e.found {
		options.MaxBytes = moreBytes
	}

	go func() {
		if r.blocked {
			r.learn(e, r.readBlocked(e, from, options))
		} else {
			r.learn(e, r.read(from, options))
		}
		<-r.turns
	}()
	return e.reading
}

// result is the outcome of one read.
type result struct {
	found           bool
	unread          bool // the log goes on after next; only from readBlocked
	first, next, ms int64
	err             error
}

func (r *Reader) read(from front.Position, options front.ReadOptions) (got result) {
	ctx, cancel := clock.WithTimeout(context.Background(), r.clk, readMax)
	defer cancel()

	take := func(record *front.Lent) (more bool) {
		ms := max(record.Time.UnixMilli(), 0)
		if r.dueOf != nil {
			ms = r.dueOf(record)
		}

		if !got.found {
			got.found, got.first, got.ms = true, record.Offset, ms
		}
		got.ms = min(got.ms, ms)
		return r.dueOf != nil && ms > r.clk.Wall()
	}

	page, err := r.source.Lend(ctx, from, options, front.Borrower{Take: take, Until: math.MaxInt64})
	got.next, got.err = page.Next.Offset, err
	return got
}

// learn ends the read of an entry.
func (r *Reader) learn(e *entry, got result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(e.reading)
	e.reading = nil

	failure, _ := errors.AsType[*front.Error](got.err)
	switch {
	case errors.Is(got.err, front.ErrOutOfRange) && failure != nil && failure.Start > e.next:
		e.start = failure.Start
	case got.err != nil:
		e.retry = r.clk.Mono() + retryAfter
	case got.found && e.found:
		e.next, e.ms = got.next, min(e.ms, got.ms)
	case got.found:
		e.found, e.first, e.next, e.ms = true, got.first, got.next, got.ms
		e.seenMs = cmp.Or(e.seenMs, r.clk.Wall()) // another call's read may have found none since this one was noted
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
