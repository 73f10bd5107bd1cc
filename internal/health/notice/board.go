// Package notice tells operators of what a client does that may lose or double records, and that the node cannot
// prevent because it does not know the client's intent.
//
// Whoever sees such a thing posts a Notice on the node's Board. The Board counts repeats, writes the log, and has the
// list that the console shows. Its memory and its log lines are bounded for each Kind, so a flood of one kind hides no
// other. Nothing here is stored, and nothing changes the outcome of a request.
package notice

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/metrics/telemetry"
)

const (
	keptFor    = time.Hour // after a notice was last posted
	entriesMax = 100       // of one kind
	nameMax    = 256       // bytes of a text that a client may have chosen

	// In each period a kind has at most linesMax lines in the log, and a subject one.
	period   = time.Minute
	linesMax = 20
)

// Subject is who and what a notice is about. Names that do not apply, or are not known, are empty.
type Subject struct {
	Client              telemetry.Client
	Topic, Group, TxnID string
}

// Notice is one kind of event for one subject.
type Notice struct {
	Kind Kind
	Subject
	Detail string        // of the latest event
	Count  int64         // in the Unit of its kind; Post takes 0 for 1
	Age    time.Duration // of the latest event; List sets it
}

// Board has the notices of one node. Any goroutine may call it.
type Board struct {
	clk clock.Clock
	log *slog.Logger

	mu     sync.Mutex
	tables map[Kind]*table

	batches sampler
	commits sampler
	fetches sampler
	recent  recentRecords
	owners  txnOwners

	takeovers takeovers
}

// table has the notices of one kind.
type table struct {
	entries    map[Subject]*entry
	periodEnds time.Duration
	lines      int   // in this period
	leftOut    int64 // what was evicted before it was logged
}

type entry struct {
	Notice
	posted     time.Duration
	unlogged   int64 // the part of Count that the log still lacks
	quietUntil time.Duration
}

// line is a notice on its way to the log, with the count since its previous line.
type line struct {
	Notice
	leftOut int64
}

// NewBoard returns an empty Board, which needs no closing.
func NewBoard(clk clock.Clock, log *slog.Logger) *Board {
	b := &Board{clk: clk, log: log, tables: map[Kind]*table{}}
	for kind := range wordings {
		b.tables[kind] = &table{entries: map[Subject]*entry{}}
	}
	return b
}

// Post notes an event. It is logged at once if the limits allow that, and otherwise by a later Tick.
func (b *Board) Post(n Notice) {
	now, count := b.clk.Mono(), max(n.Count, 1)

	b.mu.Lock()
	t := b.tables[n.Kind]
	e := t.entry(n.Kind, n.withNames(Clip))
	if e.Count == 0 || n.Kind.Wording().Unit != "" {
		e.unlogged += count
	}
	e.Count += count
	e.Detail, e.posted = Clip(n.Detail), now
	due := t.appendDue(nil, e, now)
	b.mu.Unlock()

	b.write(due)
}

// Tick logs what had to wait, and forgets old notices. The node calls it every few seconds.
func (b *Board) Tick() {
	now := b.clk.Mono()
	var due []line

	b.mu.Lock()
	for _, t := range b.tables {
		for subject, e := range t.entries {
			due = t.appendDue(due, e, now)
			if now-e.posted > keptFor {
				t.evict(subject)
			}
		}
	}
	b.mu.Unlock()

	b.write(due)
}

// List returns the notices in no order.
func (b *Board) List() (all []Notice) {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := b.clk.Mono()
	for _, t := range b.tables {
		for _, e := range t.entries {
			n := e.Notice
			n.Age = now - e.posted
			all = append(all, n)
		}
	}
	return all
}

// Merge joins the lists of several nodes into one notice for each kind and subject, the latest first.
func Merge(all []Notice) (merged []Notice) {
	slices.SortStableFunc(all, func(a, b Notice) int { return cmp.Compare(a.Age, b.Age) })

	places := map[Notice]int{}
	for _, n := range all {
		key := Notice{Kind: n.Kind, Subject: n.Subject}
		if at, known := places[key]; known {
			merged[at].Count += n.Count
			continue
		}
		places[key] = len(merged)
		merged = append(merged, n)
	}
	return merged
}

// entry finds or adds the entry of a subject. In a full table it replaces the one that has been quiet longest.
func (t *table) entry(kind Kind, s Subject) *entry {
	if e := t.entries[s]; e != nil {
		return e
	}

	if len(t.entries) >= entriesMax {
		var oldest *entry
		for _, e := range t.entries {
			if oldest == nil || e.posted < oldest.posted {
				oldest = e
			}
		}
		t.evict(oldest.Subject)
	}

	s = s.withNames(strings.Clone) // they may lie in the buffer of a request
	e := &entry{Notice: Notice{Kind: kind, Subject: s}}
	t.entries[s] = e
	return e
}

func (t *table) evict(s Subject) {
	t.leftOut += t.entries[s].unlogged
	delete(t.entries, s)
}

// appendDue adds a line for an entry if it has news and the limits allow one.
func (t *table) appendDue(due []line, e *entry, now time.Duration) []line {
	if e.unlogged == 0 || now < e.quietUntil {
		return due
	}
	if now >= t.periodEnds {
		t.periodEnds, t.lines = now+period, 0
	}
	if t.lines >= linesMax {
		return due
	}

	l := line{e.Notice, t.leftOut}
	l.Count = e.unlogged

	t.lines++
	t.leftOut = 0
	e.unlogged, e.quietUntil = 0, now+period
	return append(due, l)
}

func (b *Board) write(lines []line) {
	for _, l := range lines {
		w := l.Kind.Wording()
		attrs := slices.DeleteFunc([]slog.Attr{
			slog.String("client", l.Client.ID),
			slog.String("host", l.Client.Host),
			slog.String("principal", l.Client.Principal),
			slog.String("transactional_id", l.TxnID),
			slog.String("group", l.Group),
			slog.String("topic", l.Topic),
			slog.String("detail", l.Detail),
		}, func(a slog.Attr) bool { return a.Value.String() == "" })

		if w.Unit != "" {
			attrs = append(attrs, slog.Int64(w.Unit+"s", l.Count))
		}
		if l.leftOut > 0 {
			attrs = append(attrs, slog.Int64("left_out_before", l.leftOut))
		}
		attrs = append(attrs, slog.String("help", strings.ReplaceAll(w.Help, "`", "")))
		b.log.LogAttrs(context.Background(), w.Level, w.Title, attrs...)
	}
}

// Clip returns a name as a Board keeps it. That is also the form in which telemetry keeps a client.
func Clip(name string) string {
	if len(name) > nameMax {
		return strings.ToValidUTF8(name[:nameMax], "") + "…"
	}
	return name
}

// withNames applies a function to every name.
func (s Subject) withNames(f func(string) string) Subject {
	return Subject{
		Client: telemetry.Client{Principal: f(s.Client.Principal), ID: f(s.Client.ID), Host: f(s.Client.Host)},
		Topic:  f(s.Topic), Group: f(s.Group), TxnID: f(s.TxnID),
	}
}
