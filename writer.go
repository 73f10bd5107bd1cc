package sekali

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/state"
	"sekali/internal/twophase"
)

const (
	// txnTimeout is the default of WriterOptions.Timeout.
	txnTimeout = time.Minute
	// addedMax is the memory at which Tx.Add sends what it has buffered.
	addedMax = 16 << 20
)

// Writer runs the transactions of one transactional id, one after another. It holds nothing that must be closed.
type Writer struct {
	w    *front.Writer
	ages *ageWarner
}

// Tx is a transaction, valid until the function that received it returns. If any of its calls fails, it does not
// commit, whatever that function returns. Its calls run one after another.
type Tx struct {
	tx    *front.Tx
	ages  *ageWarner
	ctx   context.Context // for sending what was added
	state *state.Change   // nil without ProcessOptions.State

	added  outputs
	unsent error // why added records were not stored; the lock of added guards it
}

// Token names one prepared transaction. It is short text, to be stored in a database; the empty one names none.
type Token string

// Writer takes a transactional id. Whoever had it is fenced, and their open transaction is aborted. Give each instance
// of a program an id that its successor takes over.
//
// If the id has a prepared transaction, Writer waits until that is decided: use [DB.Recover] for such ids.
func (db *DB) Writer(ctx context.Context, id string) (*Writer, error) {
	return db.NewWriter(ctx, id, WriterOptions{})
}

// WriterOptions are the options of [DB.NewWriter].
type WriterOptions struct {
	// Timeout is how long a transaction may stay open without being prepared; 0 stands for a minute. The broker's
	// transaction.max.timeout.ms limits it. A writer that dies holds back the readers of its output for this long.
	Timeout time.Duration

	// Stored, if set, makes the call a [DB.Recover] with this function.
	Stored func(context.Context) (Token, error)
}

// NewWriter is [DB.Writer] with options.
func (db *DB) NewWriter(ctx context.Context, id string, o WriterOptions) (*Writer, error) {
	o.Timeout = cmp.Or(o.Timeout, txnTimeout)
	if err := checkTxnTimeout(o.Timeout); err != nil {
		return nil, err
	}

	if o.Stored != nil {
		return db.recoverWriter(ctx, id, o)
	}
	w, err := db.caller.Writer(ctx, id, o.Timeout)
	if err != nil {
		return nil, err
	}
	return &Writer{w, db.ages}, nil
}

func checkTxnTimeout(d time.Duration) error {
	if d < time.Millisecond || d.Milliseconds() > math.MaxInt32 {
		return fmt.Errorf("%w: the Timeout %v is not between 1ms and transaction.max.timeout.ms", ErrInvalid, d)
	}
	return nil
}

// Recover is [DB.Writer] for transactions that commit together with a database. It needs the setting
// transaction.two.phase.commit.enable=true.
//
// After fencing the id's previous writer it calls stored, which must fence that instance in the database as well and
// return the token that was stored last, or the empty one. One statement does both, and unlike a SELECT it waits for a
// commit that is under way:
//
//	insert into sekali_txn (id, generation) values ($1, 1)
//	on conflict (id) do update set generation = sekali_txn.generation + 1
//	returning generation, coalesce(token, '')
//
// A transaction that was left prepared then commits if that is its token, and aborts otherwise. stored may be called
// more than once; the generation of its last call counts. Call Recover at every start, before reading any input.
func (db *DB) Recover(ctx context.Context, id string, stored func(context.Context) (Token, error)) (*Writer, error) {
	if stored == nil {
		return nil, fmt.Errorf("%w: Recover needs a function that returns the stored token", front.ErrInvalid)
	}
	return db.NewWriter(ctx, id, WriterOptions{Stored: stored})
}

func (db *DB) recoverWriter(ctx context.Context, id string, o WriterOptions) (*Writer, error) {
	w, err := db.caller.Recover(ctx, id, o.Timeout, func(ctx context.Context) (twophase.Token, error) {
		text, err := o.Stored(ctx)
		if err != nil || text == "" {
			return twophase.Token{}, err
		}
		token, err := twophase.ParseToken(string(text))
		if err != nil { // taking it for another token would abort what the database may have committed
			err = fmt.Errorf("%w: the stored token: %w", front.ErrInvalid, err)
		}
		return token, err
	})
	if err != nil {
		return nil, err
	}
	return &Writer{w, db.ages}, nil
}

// Transact runs fn in a transaction, exactly once. It commits if fn returns nil. If fn returns an error, Transact
// aborts and returns that error; if fn panics, it aborts and the panic goes on. A transaction that stays open for a
// minute, or its [WriterOptions.Timeout], is aborted, and fails with [ErrFenced].
//
// Calls take turns, so a call inside fn cannot run. It fails with [ErrPending] when the outer transaction times out.
//
// If the commit gets no response before ctx ends, the error is [ErrUnknownOutcome]; the Writer's next transaction first
// completes that commit if it can. If an abort is not confirmed, the error matches both its cause and
// ErrUnknownOutcome: the transaction then commits only if another program has prepared it.
//
// After [Tx.Prepare] nothing is aborted. Any failure is then [ErrInDoubt] and ends the Writer: call [DB.Recover].
func (w *Writer) Transact(ctx context.Context, fn func(*Tx) error) error {
	return w.w.Transact(ctx, func(tx *front.Tx) error { return (&Tx{tx: tx, ages: w.ages, ctx: ctx}).run(fn) })
}

// run calls the transaction's function, and then sends what that has added.
func (tx *Tx) run(fn func(*Tx) error) error {
	defer tx.added.end()
	if err := fn(tx); err != nil {
		return err
	}

	tx.added.end()
	tx.send(tx.ctx)
	return tx.unsent
}

// Add adds copies of records to the transaction. It buffers them, so it suits one call for each record. They are sent
// when the transaction's function returns nil, before the next [Tx.Append] or [Tx.Prepare], or when 16 MiB are
// buffered. Only in that last case does Add wait.
//
// If a record cannot be stored, the transaction fails with the error that Append would have returned. A duplicate of a
// message id is dropped, as by Append. After Prepare, or after the function has returned, Add panics, since the records
// would be lost.
func (tx *Tx) Add(topic string, rs ...Record) {
	tx.guardState(topic)
	if tx.added.add(topic, rs) >= addedMax {
		tx.send(tx.ctx)
	}
}

// send appends what was added. After a failure, every later step of the transaction fails too.
func (tx *Tx) send(ctx context.Context) {
	tx.added.drain(func(writes []front.Write) {
		results, _, err := tx.tx.AppendAll(ctx, writes, false)
		tx.unsent = cmp.Or(tx.unsent, err)
		for i := range results {
			tx.ages.check(ctx, writes[i].Topic, writes[i].Records, results[i])
		}
		tx.added.room = slices.Delete(writes[0].Records, 0, len(writes[0].Records))
	})
}

// Append is [DB.Append] in the transaction. Readers see the records, and their IDs count, once it commits. The topic's
// max.message.bytes limits only a single record. Each call waits for a flush, so use [Tx.Add] unless you need the
// results.
func (tx *Tx) Append(ctx context.Context, topic string, rs ...Record) ([]Result, error) {
	tx.guardState(topic)
	tx.send(ctx)

	records := toFront(rs)
	got, err := tx.tx.Append(ctx, topic, records, front.AppendOptions{})
	tx.ages.check(ctx, topic, records, got)
	return resultsOf(topic, len(rs), got, err)
}

// Advance moves a group's position in one partition with the transaction, if it is at from; else the error is
// [ErrMoved]. The offset -1 stands for none. If another transaction has advanced it and is still open, Advance waits
// for its end. So of several workers that read the same records, one commits.
//
// The group must have no members: it is not for Kafka consumers that subscribe. If to lies beyond the end of its
// partition, the error is [ErrOutOfRange]. In a second call for the same partition, from must be the first call's to.
// A position that Advance has committed never expires.
func (tx *Tx) Advance(ctx context.Context, group string, from, to Position) error {
	return tx.tx.Advance(ctx, group, front.Position(from), front.Position(to))
}

// Prepare hands the decision to a database. It needs a Writer from [DB.Recover], and is the last call of a transaction
// that has added, appended, advanced or accepted something. The transaction no longer times out.
//
// Store the token in the database's transaction, in the row whose generation is still that of Recover, commit there,
// and return nil.
func (tx *Tx) Prepare(ctx context.Context) (Token, error) {
	tx.added.end()
	tx.send(ctx)
	token, err := tx.tx.Prepare(ctx)
	return Token(token.String()), err
}
