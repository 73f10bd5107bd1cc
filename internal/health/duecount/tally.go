package duecount

import (
	"context"
	"errors"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/share"
)

const (
	// readMax bounds the read of one page. After a failure readLeast does, as the other partitions may share the cause.
	readMax   = 10 * time.Second
	readLeast = time.Second / 2
)

// tally is one count of a queue.
type tally struct {
	*Counter
	ordered  bool
	records  int64
	patience time.Duration // for a read

	space      int  // for further stretches in the windows
	overflowed bool // some were not kept

	// Of the present tail.
	held map[share.KeyHash]bool
	room int64 // as in Tail
}

// addTail counts what the window has, and reads on from there. Offsets that cannot be read count as due, as they do for
// the age.
func (t *tally) addTail(tail *Tail, w *window) {
	if t.records >= Max {
		return
	}

	t.room, t.held = tail.Room, make(map[share.KeyHash]bool, len(tail.HeldKeys))
	for _, key := range tail.HeldKeys {
		t.held[key] = true
	}
	t.add(w.stretches)

	for from := w.end; from < tail.End && t.goesOn(); {
		page, next := t.read(tail, from)
		if next <= from {
			t.records += tail.End - from
			t.patience = readLeast
			return
		}

		t.add(page)
		if from == w.end && len(page) <= t.space && !tail.Compacted {
			w.stretches, w.end = append(w.stretches, page...), next
			t.space -= len(page)
		} else {
			t.overflowed = true
		}
		from = next
	}
}

// goesOn reports whether later records of the tail can count. No worker gets those beyond the look-ahead.
func (t *tally) goesOn() bool { return t.records < Max && (t.room > 0 || !t.ordered) }

func (t *tally) add(all []stretch) {
	wall := t.clk.Wall()
	for i := 0; i < len(all) && t.goesOn(); i++ {
		switch s := all[i]; {
		case s.due > wall: // a scheduled record holds no key
		case s.key == share.NoKey:
			t.records += s.records
		case t.held[s.key]:
			t.room -= s.records
		default:
			t.held[s.key] = true
			t.records++
			t.room -= s.records - 1
		}
	}
}

// read returns the next page of a tail, and the offset behind it. After a failure that is at most from.
func (t *tally) read(tail *Tail, from int64) (page []stretch, next int64) {
	t.turns <- struct{}{}
	defer func() { <-t.turns }()

	ctx, cancel := clock.WithTimeout(context.Background(), t.clk, t.patience)
	defer cancel()

	take := func(record *front.Lent) bool {
		s := stretch{first: record.Offset, records: 1}
		if due := t.dueOf(record); due > t.clk.Wall() {
			s.due = due
		}
		if t.ordered {
			s.key = share.HashOf(record.Key)
		}

		page = appendStretch(page, s)
		return true
	}

	at := front.Position{Topic: tail.Topic, Partition: tail.Partition, Offset: from}
	options := front.ReadOptions{TopicID: tail.TopicID, OneFetch: true}
	got, err := t.source.Lend(ctx, at, options, front.Borrower{Take: take, Until: tail.End})

	next = got.Next.Offset
	if failure, ok := errors.AsType[*front.Error](err); ok && errors.Is(err, front.ErrOutOfRange) {
		next = failure.Start // the records before have been deleted meanwhile
	}
	return page, min(next, tail.End)
}
