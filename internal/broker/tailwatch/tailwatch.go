// Package tailwatch lets a partition's leader tell whether a group's consumer began at the end of the log.
//
// A consumer without an offset does not tell its group where it begins, and many commit only once they have got a
// record. If such a consumer skips to the end, and is restarted before its first record, it skips to the end again and
// misses what came meanwhile. So the coordinator asks the leader to watch the client, and keeps the result in the
// group's baseline.
//
// Requests to a leader name no group, so the client is recognised by its principal, host and client id, which other
// programs may share. A wrong result would make a consumer skip the older records. So a watch wants to see the whole
// move: the client asks for the end, and then fetches at exactly that offset. It gives up at any sign that such a
// client wants the older records.
//
// Records may also arrive before the group's first consumer begins, which is seconds after the subscription, or much
// later if it fails. So until it has begun, it is told that the log ends where it did at the subscription. One answer
// is not enough: kafkajs asks once for each node.
package tailwatch

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/store"
)

const (
	// Lasts is how long a watch and its result are kept. Each question of the coordinator renews a pending one.
	Lasts = time.Minute

	// Settles is how long a client may fetch without a move to the end, before it counts as having begun elsewhere.
	// Until then the fetches may be those of another program.
	Settles = Lasts / 2

	// watchesMax bounds the watches of a node.
	watchesMax = 1 << 16
)

// The results of a watch, besides the offset at which the client began.
const (
	Pending   = -1 // the client has not begun yet
	Unwatched = -2 // nothing is known of it
	Elsewhere = -3 // it wants older records, or has a position of its own
)

// Client names the program that sends a request.
type Client struct{ Principal, Host, ID string }

// Ask is a coordinator's question about one partition.
type Ask struct {
	Subject string  // stands for the group and its baseline
	Client  *Client // the one to watch from now on; nil only asks for the result
	Older   int64   // the records below this offset are older than the group
	Owed    bool    // the client is to get the records from Older on, even if it asks for the end
}

type subjectKey struct {
	subject string
	tp      store.TP
}

type clientKey struct {
	client Client
	tp     store.TP
}

// watch is what one client has done in one partition. A connection is named by its remote address.
type watch struct {
	of     clientKey
	older  int64
	since  time.Duration // monotonic
	until  time.Duration
	result int64
	owed   bool // the client is told older as the end
	reads  bool // it has fetched

	end       int64  // as the client was last told
	endConn   string // "" before that
	startConn string // on which it asked for the log start; "" if it has not
}

// Table has the watches of a node. Any goroutine may call it.
type Table struct {
	clk   clock.Clock
	until atomic.Int64 // the monotonic time at which the last watch ends; 0: there is none

	mu        sync.Mutex
	bySubject map[subjectKey]*watch
	byClient  map[clientKey][]*watch
	pruneAt   time.Duration
}

// New returns an empty table.
func New(clk clock.Clock) *Table {
	return &Table{clk: clk, bySubject: map[subjectKey]*watch{}, byClient: map[clientKey][]*watch{}}
}

// Watching reports whether requests need to be shown to the table. Without a watch it costs one atomic load.
func (t *Table) Watching() bool {
	until := t.until.Load()
	if until == 0 {
		return false
	}
	if int64(t.clk.Mono()) < until {
		return true
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.until.CompareAndSwap(until, 0) {
		t.bySubject, t.byClient = map[subjectKey]*watch{}, map[clientKey][]*watch{}
	}
	return false
}

// Ask returns the offset at which the watched client began, or one of the other results. The log ends at end. A
// question that names a client begins a new watch, unless the last one began at the end and newer records have arrived.
func (t *Table) Ask(tp store.TP, ask Ask, end int64) int64 {
	now := t.clk.Mono()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.prune(now)

	key := subjectKey{ask.Subject, tp}
	old := t.bySubject[key]
	switch {
	case old != nil && ask.Client == nil:
		return t.review(old, now)
	case old != nil && old.result >= 0 && end > min(old.result, old.older):
		return old.result
	case old != nil:
		ask.Owed = ask.Owed && old.result != Elsewhere // the coordinator may not know that yet
		t.unlist(old)
	case ask.Client == nil || len(t.bySubject) >= watchesMax:
		return Unwatched
	}

	w := &watch{of: clientKey{*ask.Client, tp}, older: ask.Older, since: now, result: Pending}
	w.owed = ask.Owed || end <= ask.Older
	t.bySubject[key], t.byClient[w.of] = w, append(t.byClient[w.of], w)
	t.renew(w, now)
	return Pending
}

// review returns the result of a watch, and settles or renews one that is pending; under mu.
func (t *Table) review(w *watch, now time.Duration) int64 {
	switch {
	case w.result != Pending:
	case w.reads && now-w.since >= Settles:
		w.result = Elsewhere
	default:
		t.renew(w, now)
	}
	return w.result
}

func (t *Table) renew(w *watch, now time.Duration) {
	w.until = now + Lasts
	t.until.Store(int64(w.until))
}

// prune forgets the watches that have ended; under mu.
func (t *Table) prune(now time.Duration) {
	if now < t.pruneAt {
		return
	}
	t.pruneAt = now + Lasts/4

	maps.DeleteFunc(t.bySubject, func(_ subjectKey, w *watch) bool {
		if now >= w.until {
			t.unlist(w)
		}
		return now >= w.until
	})
}

func (t *Table) unlist(w *watch) {
	t.byClient[w.of] = slices.DeleteFunc(t.byClient[w.of], func(other *watch) bool { return other == w })
	if len(t.byClient[w.of]) == 0 {
		delete(t.byClient, w.of)
	}
}

// each calls see for the watches of a client that have neither ended nor given up.
func (t *Table) each(c Client, tp store.TP, see func(*watch)) {
	now := t.clk.Mono()
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, w := range t.byClient[clientKey{c, tp}] {
		if w.result != Elsewhere && now < w.until {
			see(w)
		}
	}
}

// TellEnd returns what a client that asks for the end of a log is told.
func (t *Table) TellEnd(c Client, conn string, tp store.TP, end int64) int64 {
	t.each(c, tp, func(w *watch) {
		if w.result != Pending {
			return
		}

		if w.owed {
			end = min(end, w.older)
		}
		w.end, w.endConn = end, conn
	})
	return end
}

// ToldStart notes that a client has asked for the start of a log. That alone proves nothing, since sarama asks for both
// ends wherever it begins. But it does so on the connection on which it then fetches.
func (t *Table) ToldStart(c Client, conn string, tp store.TP) {
	t.each(c, tp, func(w *watch) {
		otherConn := w.startConn != "" && w.startConn != conn || w.result >= 0 && w.endConn != conn
		if otherConn {
			w.result = Elsewhere
		}
		w.startConn, w.owed = conn, false
	})
}

// Fetches notes that a client reads a log from an offset on.
func (t *Table) Fetches(c Client, conn string, tp store.TP, offset int64) {
	t.each(c, tp, func(w *watch) {
		w.reads = true
		atEnd := w.endConn != "" && (offset == w.end || offset == w.older)
		oneConn := w.startConn == "" || w.startConn == conn && w.endConn == conn

		// The end that a read_committed consumer is told lies below older while an older transaction is open.
		if offset < w.older && (w.endConn == "" || offset < w.end) {
			w.result = Elsewhere
		} else if w.result == Pending && atEnd && oneConn {
			w.result = offset
		}
	})
}
