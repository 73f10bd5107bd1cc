package sekali

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/tail"
)

// ReadOptions are the options of [DB.Read].
type ReadOptions struct {
	// MaxBytes bounds the keys, values and headers of a page; 0 stands for 1 MiB. A larger first record is returned
	// all the same.
	MaxBytes int

	// Wait is how long to wait if there is no record yet.
	Wait time.Duration

	// Complete waits for open transactions that hold back records, as [DB.ReadTopic] does. An empty page then means
	// that no record is left of those that were committed before the call. Use it to decide on what a topic holds.
	Complete bool

	// Uncommitted also returns the records of open and of aborted transactions.
	Uncommitted bool
}

// Page is consecutive records of one partition.
type Page struct {
	Records []Stored

	// Next is where to go on reading. It may lie further than behind the last record, since transaction markers,
	// aborted records and dropped duplicates take offsets.
	Next Position

	// HeldBack reports that an open transaction holds back records at or after Next: its own, and all that follow its
	// first, even committed ones. An empty page with HeldBack is not the end of the partition.
	HeldBack bool
}

// Read returns committed records from a position on. The offset -1, which [DB.Committed] gives for a group without one,
// stands for the oldest record that is kept. The page is empty only at the end of the partition, or with
// [Page.HeldBack]. If ctx ends [ReadOptions.Wait], the error is that of ctx.
func (db *DB) Read(ctx context.Context, from Position, o ReadOptions) (Page, error) {
	records := []Stored{}
	keep := func(r *front.Lent) bool {
		if len(records) == cap(records) {
			records = slices.Grow(records, r.More)
		}
		records = records[:len(records)+1]
		records[len(records)-1].fill(&from, r)
		return true
	}

	s := scan{at: from, o: front.ReadOptions{MaxBytes: o.MaxBytes, Wait: o.Wait, Uncommitted: o.Uncommitted}}
	if o.Complete {
		if err := s.findEnd(ctx, db); err != nil {
			return Page{Next: from}, err
		}
	}

	for {
		done, err := s.step(ctx, db, front.Borrower{Take: keep, Until: endless})
		if err != nil {
			return Page{Next: from}, err
		}
		if o.Complete && done { // whatever is held back was not committed before the call
			return Page{Records: records, Next: s.at}, nil
		}
		if !o.Complete || len(records) > 0 {
			return Page{Records: records, Next: s.at, HeldBack: s.heldBack}, nil
		}
	}
}

func (db *DB) read(ctx context.Context, from Position, o front.ReadOptions, to front.Borrower) (front.Page, error) {
	switch {
	case from.Offset < -1:
		return front.Page{}, fmt.Errorf("%w: %d; use -1 for the oldest record", ErrOutOfRange, from.Offset)
	case from.Offset == -1:
		from.Offset = front.Earliest
	}

	page, err := tail.Lend(ctx, db.caller, front.Position(from), o, to)
	return page, readError(err)
}

// readError turns the error of a read into the one that the API documents. A topic that was deleted and created again
// counts as records that are gone.
func readError(err error) error {
	if e, ok := errors.AsType[*front.Error](err); ok && e.OnlyContext() {
		return e.Cause
	}
	if errors.Is(err, front.ErrRecreated) {
		return fmt.Errorf("%w: %w", ErrOutOfRange, err)
	}
	return err
}

// Follow yields the committed records of a partition from a position on, as [DB.Read] does, and waits for new ones. Its
// last pair has the error that ended it: that of ctx, [ErrClosed], or for instance [ErrOutOfRange] if the records were
// deleted before they were read, or if the topic was deleted and created again. No record is yielded once ctx has
// ended.
//
// Any number of calls may wait at the end of one partition: they share one request to the broker. Calls that wait at
// different positions need one connection for each position.
func (db *DB) Follow(ctx context.Context, from Position) iter.Seq2[Stored, error] {
	return sequence(ctx, func(yield func(Stored, error) bool) error {
		s := scan{at: from, until: endless}
		_, err := s.copies(ctx, db, yield)
		return err
	})
}

// sequence makes an iterator of a pass over records, whose error becomes the last pair. It looks at ctx before each
// record: a pass does so only between pages, and one page may have many thousands.
func sequence(ctx context.Context, pass func(yield func(Stored, error) bool) error) iter.Seq2[Stored, error] {
	return func(yield func(Stored, error) bool) {
		var ended error
		err := pass(func(record Stored, _ error) bool {
			ended = ctx.Err()
			return ended == nil && yield(record, nil)
		})

		if err := cmp.Or(ended, err); err != nil {
			yield(Stored{}, err)
		}
	}
}

// Committed returns a group's position in each partition of a topic, in the order of the partitions. The offset is -1
// where the group has none. A position can be passed to [DB.Read] and, as from, to [Tx.Advance].
// A queue has no positions; see [DB.DescribeQueue].
func (db *DB) Committed(ctx context.Context, group, topic string) ([]Position, error) {
	if topic == "" {
		return nil, fmt.Errorf("%w: the topic name is empty", front.ErrInvalid)
	}
	got, err := db.caller.Committed(ctx, group, topic)
	if err != nil {
		return nil, err
	}

	out := make([]Position, len(got))
	for i := range got {
		out[i] = Position(got[i])
	}
	return out, nil
}
