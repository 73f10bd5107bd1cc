package keep

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/internal/mirror/journal"
	"sekali/internal/mirror/standby"
	"sekali/internal/mirror/target"
)

// Partitions are read so many at a time, in pages of this size.
const (
	scanPartitions = 32
	scanBytes      = 1 << 20
)

// sink takes the batches of tails, for each partition in order.
type sink func([]target.Append) error

// heldSink is a standby.Appender that passes on those held batches which belong to the tails.
type heldSink struct {
	tails map[target.Partition]*cursor
	into  sink
}

// Append reports an error for all partitions.
func (s heldSink) Append(_ context.Context, appends []target.Append) []target.Result {
	for i, a := range appends {
		appends[i].Batches = s.tails[a.Partition].take(a.Batches)
	}
	return slices.Repeat([]target.Result{{Err: s.into(appends)}}, len(appends))
}

// Trim precedes a gap. It deletes nothing, and ends a tail there as damage does.
func (s heldSink) Trim(_ context.Context, to []target.Position) []error {
	errs := make([]error, len(to))
	for i, at := range to {
		if at.Offset >= s.tails[at.Partition].From {
			errs[i] = journal.ErrDamaged
		}
	}
	return errs
}

// scan returns where it ended tails because the journal cannot be read, or has a gap.
func (k Keeper) scan(ctx context.Context, tails []journal.Tail, into sink) ([]standby.Loss, error) {
	var held []*standby.Copy
	var cursors []*cursor
	inJournal := map[target.Partition]*cursor{}
	for _, t := range tails {
		c := &cursor{t, t.From, t.Next}
		for _, first := range t.Open {
			c.next = min(c.next, first)
		}

		// The first part of a tail is read from its partition, and the rest from the journal.
		rest := journal.Partition{End: t.Next}
		if p, ok := k.Unapplied[t.At()]; ok {
			rest = journal.Partition{End: p.End, From: p.From}
		} else if t.Held {
			rest = journal.Partition{End: t.From, From: t.Entry}
		}
		c.end = rest.End
		rest.Stored, rest.Limit = t.Next, standby.NoLimit

		cursors = append(cursors, c)
		inJournal[t.At()] = &cursor{Tail: t, end: t.Next}
		held = append(held, &standby.Copy{Partition: rest, At: t.At(), Topic: t.TopicID})
	}

	for some := range slices.Chunk(cursors, scanPartitions) {
		if err := k.scanPartitions(ctx, some, into); err != nil {
			return nil, err
		}
	}
	return standby.ReplayReadable(ctx, k.Journal, heldSink{inJournal, into}, held)
}

// cursor is the reading of a tail up to an end.
type cursor struct {
	journal.Tail
	next, end int64
}

func (k Keeper) scanPartitions(ctx context.Context, cursors []*cursor, into sink) error {
	at := make([]target.Partition, len(cursors))
	for i, c := range cursors {
		at[i] = c.At()
	}
	for i, b := range k.Client.Bounds(ctx, at) {
		if b.Err != nil {
			return standby.About(at[i], b.Err)
		}
		cursors[i].next = max(cursors[i].next, b.Start)
	}

	for {
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return c.next >= c.end })
		if len(cursors) == 0 {
			return nil
		}

		from, appends := make([]target.Position, len(cursors)), make([]target.Append, len(cursors))
		for i, c := range cursors {
			from[i] = target.Position{Partition: c.At(), Offset: c.next}
		}

		pages, errs := k.Client.ReadAll(ctx, from, scanBytes)
		for i, c := range cursors {
			if errs[i] == nil && len(pages[i].Batches) == 0 {
				errs[i] = kerr.OffsetNotAvailable
			}
			if errs[i] != nil {
				return standby.About(c.At(), errs[i])
			}
			appends[i] = target.Append{Partition: c.At(), Batches: c.take(pages[i].Batches)}
		}
		if err := into(appends); err != nil {
			return err
		}
	}
}

// take advances over a page, and returns those of its batches that belong to the tail.
func (c *cursor) take(page []byte) (batches []byte) {
	for v, rest, err := batch.Next(page); err == nil; v, rest, err = batch.Next(rest) {
		c.next = v.LastOffset() + 1

		pid, _ := v.Producer()
		first, open := c.Open[pid]
		ofOpenTransaction := open && c.next > first
		if v.BaseOffset() < c.end && (c.next > c.From || ofOpenTransaction) {
			batches = append(batches, v...)
		}
	}
	return batches
}
