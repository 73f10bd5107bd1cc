// Package standby is what a running mirror, a promotion and the status have in common on the target: owning the
// copies, moving held batches into them, committing group offsets, and comparing the copies with the journal.
package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/target"
)

// NoLimit lets all batches enter their partition.
const NoLimit = math.MaxInt64

// Copy is a partition of the target with its state.
type Copy struct {
	journal.Partition
	At    target.Partition
	Topic journal.ID

	Clear   int64 // plain records below it follow no commit that the cut lacks, so they need no higher Limit
	Waiting bool  // the next held batch needs a higher Limit
	Err     error // why Replay could not append

	// Passed is where Replay reads on, if it is above From: Replay has passed a lost entry since it last found a batch.
	// From stays, so that the journal keeps that entry, which may be mended.
	Passed int64

	Stranded journal.Tail // if Held, the batches that Strand has given up
}

// Strand gives up appending the held batches, because the partition does not end where they begin. They become the
// Tail without its open transactions, since their markers may belong to later ones.
func (c *Copy) Strand() {
	c.Stranded = c.Tail(nil)
	c.Waiting = true
}

// Tail returns what would be overridden if the copy ended now, given its open transactions.
func (c *Copy) Tail(open []target.Transaction) journal.Tail {
	if c.Stranded.Held {
		return c.Stranded
	}

	t := journal.Tail{
		Topic: c.At.Topic, TopicID: c.Topic, Partition: c.At.Partition, Open: map[int64]int64{},
		From: c.End, Next: c.Stored, Held: c.End < c.Stored, Entry: c.From,
	}
	for _, txn := range open {
		if !slices.Contains(c.Commit, txn.ProducerID) {
			t.Open[txn.ProducerID] = txn.First
		}
	}
	return t
}

// Due reports whether Replay has work to do for the copy.
func (c *Copy) Due() bool { return c.End < c.Stored && !c.Waiting }

// Name returns TOPIC-INDEX.
func Name(p target.Partition) string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// Range describes the offsets from first up to, but not including, next.
func Range(first, next int64) string { return fmt.Sprintf("offsets %d to %d", first, next-1) }

// About adds the name of a partition to an error that is not nil.
func About(p target.Partition, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("target partition %s: %w", Name(p), err)
}

// Partitions returns the names of copies.
func Partitions(copies []*Copy) []target.Partition {
	names := make([]target.Partition, len(copies))
	for i, c := range copies {
		names[i] = c.At
	}
	return names
}

func isCommit(v batch.View) bool {
	if !v.Attrs().Control() {
		return false
	}
	m, err := batch.ParseMarker(v)
	return err == nil && m.Commit
}

// isPlain reports whether a batch has records outside transactions.
func isPlain(v batch.View) bool {
	return v.Count() > 0 && !v.Attrs().Transactional() && !v.Attrs().Control()
}

// HasPlain reports whether batches have records outside transactions.
func HasPlain(batches []byte) bool {
	_, rest := splitAt(journal.Chunk{Batches: batches}, isPlain)
	return len(rest.Batches) > 0
}

// Split divides a chunk before the first commit marker (M3) or plain record (M15) that a limit does not cover. It
// passes the plain records below plain. A gap is not divided.
func Split(c journal.Chunk, limit, plain int64) (free, held journal.Chunk) {
	if c.Next <= limit {
		return divide(c, len(c.Batches), c.Next)
	}

	return splitAt(c, func(v batch.View) bool {
		switch {
		case c.Gap:
			return true
		case v.BaseOffset() < limit:
			return false
		}
		return isCommit(v) || (v.BaseOffset() >= plain && isPlain(v))
	})
}

func splitAt(c journal.Chunk, found func(batch.View) bool) (head, tail journal.Chunk) {
	size, offset := 0, c.Base
	for v, rest, err := batch.Next(c.Batches); err == nil && !found(v); v, rest, err = batch.Next(rest) {
		size += len(v)
		offset = v.LastOffset() + 1
	}
	return divide(c, size, offset)
}

func divide(c journal.Chunk, size int, offset int64) (head, tail journal.Chunk) {
	head, tail = c, c
	head.Batches, head.Next = c.Batches[:size:size], offset
	tail.Batches, tail.Base = c.Batches[size:], offset
	return head, tail
}

// Appender is the part of target.Writer that Replay uses.
type Appender interface {
	Append(context.Context, []target.Append) []target.Result
	Trim(context.Context, []target.Position) []error
}

// move is what one page of the journal has for one copy.
type move struct {
	*Copy
	pieces       [][]byte
	next, from   int64 // End and From once the pieces are appended
	gap, passed  bool
	closed, wait bool
}

// Replay moves one page of the journal into the partitions, as far as their limits allow, and updates the copies. The
// caller repeats it while one is Due, so the memory does not depend on how much is held. The error is the journal's.
func Replay(ctx context.Context, r *journal.Reader, to Appender, copies []*Copy) error {
	type key struct {
		topic     journal.ID
		partition int32
	}

	var moves []*move
	byKey := map[key]*move{}
	from := int64(math.MaxInt64)
	for _, c := range copies {
		c.Err = nil
		if c.Due() {
			m := &move{Copy: c, next: c.End, from: max(c.From, c.Passed), passed: c.Passed > c.From}
			moves = append(moves, m)
			byKey[key{c.Topic, c.At.Partition}] = m
			from = min(from, m.from)
		}
	}
	if len(moves) == 0 {
		return nil
	}

	entries, err := r.Entries(ctx, from)

	// A copy that has passed a lost entry and then reached the end had its next batches in that entry.
	if errors.Is(err, journal.ErrEnd) && slices.ContainsFunc(moves, func(m *move) bool { return m.passed }) {
		for _, m := range moves {
			if m.passed {
				m.lose()
			}
		}
		return nil
	}
	if err != nil {
		return err
	}

	for _, e := range entries {
		// A lost entry may have had batches of any copy whose From lies below its end. The copy's next chunk shows
		// whether some are missing.
		for i := 0; e.Lost && i < len(moves); i++ {
			moves[i].passed = moves[i].passed || e.Next > moves[i].From
		}
		for _, c := range e.Chunks {
			if m := byKey[key{c.Topic, c.Partition}]; m != nil && !m.closed && e.Offset >= m.From && c.Next > m.next {
				m.from = e.Offset
				m.add(c)
			}
		}
	}

	// A copy that has taken all its batches from this page goes on with the next.
	for _, m := range moves {
		if !m.closed {
			m.from = max(m.from, entries[len(entries)-1].Next)
		}
	}
	deliver(ctx, to, moves)
	return nil
}

// ReplayAll repeats Replay until no copy is Due, or until the first error.
func ReplayAll(ctx context.Context, r *journal.Reader, to Appender, copies []*Copy) (err error) {
	for err == nil && slices.ContainsFunc(copies, (*Copy).Due) {
		err = Replay(ctx, r, to, copies)
		for _, c := range copies {
			err = cmp.Or(err, c.Err)
		}
	}
	return err
}

// Loss is held batches that cannot be read.
type Loss struct {
	*Copy
	Next int64 // the offset behind them; the copy's End is their first
}

// String names the partition and the offsets.
func (l Loss) String() string { return Name(l.At) + ", " + Range(l.End, l.Next) }

// ReplayReadable is ReplayAll, but stops a copy where the journal has lost its batches, and goes on with the others.
// The rest stays held, and so belongs to the copy's Tail, since the journal may be mended.
func ReplayReadable(ctx context.Context, r *journal.Reader, to Appender, copies []*Copy) (losses []Loss, _ error) {
	for {
		err := ReplayAll(ctx, r, to, copies)
		for _, c := range copies {
			if errors.Is(c.Err, journal.ErrDamaged) {
				losses = append(losses, Loss{c, c.Stored})
				c.Err = nil
				c.Waiting = true
			}
		}
		if !errors.Is(err, journal.ErrDamaged) {
			return losses, err
		}
	}
}

func (m *move) lose() {
	m.Err = fmt.Errorf("%w: it lacks offset %d of %s", journal.ErrDamaged, m.next, Name(m.At))
}

// add takes the part of a chunk that continues the copy and that its limits allow. It closes the move if no later chunk
// of the page may follow.
func (m *move) add(c journal.Chunk) {
	if c.Gap && len(m.pieces) > 0 {
		m.closed = true // a gap needs an append of its own
		return
	}

	_, c = splitAt(c, func(v batch.View) bool { return v.LastOffset() >= m.next })
	if c.Base != m.next {
		m.closed = true
		if len(m.pieces) == 0 { // otherwise the next page begins here
			m.lose()
		}
		return
	}

	m.passed = false
	free, held := Split(c, m.Limit, m.Clear)
	if len(free.Batches) > 0 {
		m.pieces = append(m.pieces, free.Batches)
		m.next = free.Next
		m.gap = m.gap || c.Gap
	}
	m.wait = len(held.Batches) > 0
	m.closed = m.wait || m.next >= m.Stored
}

// advance follows the append of the pieces.
func (m *move) advance() {
	m.End = m.next
	m.Waiting = m.wait
	m.Passed = m.from
	if !m.passed {
		m.From = m.from
	}
}

// deliver appends the pieces of the moves in one call, and advances each copy or sets its Err.
func deliver(ctx context.Context, to Appender, moves []*move) {
	var appends []target.Append
	var sent []*move
	for _, m := range moves {
		if m.Err == nil && m.gap {
			// Transactions that are open here had their markers in the gap, so their outcome is unknown.
			m.Err = About(m.At, to.Trim(ctx, []target.Position{{Partition: m.At, Offset: m.End}})[0])
		}
		switch {
		case m.Err != nil:
		case len(m.pieces) == 0:
			m.advance()
		default:
			a := target.Append{Partition: m.At, End: m.End, Batches: m.pieces[0], IDFloor: m.IDFloor}
			if len(m.pieces) > 1 {
				a.Batches = slices.Concat(m.pieces...)
			}
			appends, sent = append(appends, a), append(sent, m)
		}
	}
	if len(appends) == 0 {
		return
	}

	for i, got := range to.Append(ctx, appends) {
		switch m := sent[i]; {
		case got.Err == nil:
			m.advance()
		case errors.Is(got.Err, target.ErrMoved) && m.End < got.End && got.End <= m.Stored:
			m.End = got.End // an earlier attempt arrived
		default:
			m.Err = About(m.At, got.Err)
		}
	}
}

// Trim raises the log starts of copies to their Start, as far as they have been copied (M9).
func Trim(ctx context.Context, to Appender, copies []*Copy) error {
	var starts []target.Position
	for _, c := range copies {
		if start := min(c.Start, c.End); start > 0 {
			starts = append(starts, target.Position{Partition: c.At, Offset: start})
		}
	}
	if len(starts) == 0 {
		return nil
	}

	for i, err := range to.Trim(ctx, starts) {
		if err != nil {
			return About(starts[i].Partition, err)
		}
	}
	return nil
}
