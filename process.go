package sekali

import (
	"cmp"
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/state"
	"sekali/internal/front/worker"
)

// ProcessOptions are the options of [DB.Process].
type ProcessOptions struct {
	// MaxRecords bounds the input records of a transaction. With 0 it takes up to 500, and on a backlog as many as the
	// function handles in a tenth of a second, up to 20,000. It never waits for more records, and never takes more than
	// one read from each node, which is about 4 MiB before decompression. If more than 500 lead to [ErrTooLarge], they
	// are retried in smaller transactions.
	MaxRecords int

	// Timeout is how long a transaction may take; 0 stands for 10 seconds. One that takes longer is aborted, and retried
	// with at most half the records. An instance that dies holds back its input, and the readers of its output, for
	// this long.
	Timeout time.Duration

	// SkipDeleted goes on with a warning if records were deleted before the group read them. Without it, Process
	// returns [ErrOutOfRange].
	SkipDeleted bool

	// State names the topic that keeps what [Tx.Put] stores. It belongs to one group and one input, and a new group
	// creates it. With a state, one instance works at a time, and the others stand by. [DB.View] reads it from outside.
	State string

	// MaxStateBytes bounds the memory for the state, of which each instance has a whole copy; 0 stands for 1 GiB. A key
	// counts twice its own bytes and its value's, plus 96, which includes the room that Go's collector takes. Process
	// logs a warning from four fifths of the bound on, and returns [ErrTooLarge] beyond it.
	MaxStateBytes int64
}

// Process passes the committed records of a topic to fn, and commits what fn adds to tx together with the group's
// progress. So each record takes effect exactly once, however many instances run and wherever they die. It reads all
// partitions, also those that are added later, from the group's position or else from the oldest record.
//
// Calls of fn run one after another. Each gets at least one record, those of a partition in order, and a context that
// ends with ctx or with the transaction's timeout. If that has ended when fn returns, the transaction aborts, even
// after nil. After an abort fn gets the records again, so whatever it does outside tx can happen twice.
//
// Process logs and retries temporary failures, those of tx too: outages, timeouts, unknown outcomes, full disks and
// [ErrPending]. If the topic is deleted, it waits for a new one of that name. It never returns nil, but the error of
// ctx, an error of fn's own, or one that no retry can mend, such as [ErrDenied]. It is always safe to call it again.
//
// Process skips records that compaction has replaced, and warns of those that a repair has discarded.
//
// The group must have no members; else the error is [ErrRejected]. Each call has a transactional id of its own, which
// begins with the group and a dot.
func (db *DB) Process(ctx context.Context, group, topic string, o ProcessOptions,
	fn func(ctx context.Context, tx *Tx, records []Stored) error) error {
	o.Timeout = cmp.Or(o.Timeout, 10*time.Second)
	switch {
	case group == "" || fn == nil:
		return fmt.Errorf("%w: Process needs a group and a function", ErrInvalid)
	case o.MaxRecords < 0 || o.MaxStateBytes < 0:
		return fmt.Errorf("%w: MaxRecords or MaxStateBytes is negative", ErrInvalid)
	case o.State != "" && o.State == topic:
		return fmt.Errorf("%w: the input cannot be the State", ErrInvalid)
	case o.State != "" && !utf8.ValidString(group):
		return fmt.Errorf("%w: with a State, the name of the group must be UTF-8", ErrInvalid)
	}
	if err := checkTxnTimeout(o.Timeout); err != nil {
		return err
	}

	var room []front.Record // for the outputs, from one transaction to the next
	return worker.Run(ctx, worker.Config{
		Caller: db.caller, Group: group, Topic: topic, Log: db.log.With("group", group, "topic", topic), Clock: clock.Real(),
		MaxRecords: o.MaxRecords, Timeout: o.Timeout, SkipDeleted: o.SkipDeleted,
		State: o.State, MaxStateBytes: cmp.Or(o.MaxStateBytes, maxStateBytes),
		Process: func(ctx context.Context, tx *front.Tx, change *state.Change, in []front.Stored) error {
			records := make([]Stored, len(in))
			for i := range in {
				records[i] = storedOf(&in[i])
			}
			own := &Tx{tx: tx, ages: db.ages, ctx: ctx, state: change, added: outputs{room: room}}
			room = nil
			if err := own.run(func(tx *Tx) error { return fn(ctx, tx, records) }); err != nil {
				return err
			}
			room = own.added.room
			return nil
		},
	})
}
