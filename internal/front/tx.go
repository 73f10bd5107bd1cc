package front

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
	"sekali/internal/twophase"
)

// ownPatience is how long a node's own transaction waits for another that has staged the same offset.
const ownPatience = time.Second

// transaction is one run of Writer.Transact.
type transaction struct {
	w *Writer

	mu       sync.Mutex // held during a step
	begun    bool       // a request has been sent
	filled   bool       // it may hold a record or an offset
	prepared bool       // Prepare was called, so it may be prepared
	closed   bool
	decided  bool // a commit may have reached the coordinator
	failed   *Error
	staged   map[groupPartition]advance
	claimed  [2]string // the group and the topic of Claim
	receipts []Receipt // of Accept
	taker    Caller    // who may acknowledge them
}

type groupPartition struct {
	group string
	topicPartition
}

type advance struct{ from, to int64 }

// Tx is a transaction. Its steps run one after another, and it aborts if any of them fails.
type Tx struct {
	t      *transaction
	caller Caller
}

// As returns the same transaction for another caller.
func (tx *Tx) As(id Identity) *Tx {
	id.Reserved = tx.caller.as.Reserved
	return &Tx{tx.t, tx.caller.c.As(id)}
}

func (t *transaction) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	t.w.caller.c.running.noteReturn(t)
}

// usable returns why no step may follow; under mu.
func (t *transaction) usable() *Error {
	switch {
	case t.closed:
		return errorf(ErrClosed, "the transaction has ended with its function")
	case t.failed != nil:
		return t.failed
	case t.prepared:
		return errorf(ErrInvalid, "nothing may follow Prepare in a transaction")
	}
	return nil
}

// doom notes the failure of a step. The transaction will abort, so the step's own outcome no longer matters.
func (t *transaction) doom(err *Error) *Error {
	switch {
	case !err.is(ErrFenced): // only a fencing needs an explanation
	case t.w.caller.c.running.isClosing():
		err = errorf(ErrClosed, "the transaction was aborted")
	case t.w.own: // nobody else has the id, and a repeat gets a new epoch
		err = errorf(ErrUnavailable, "the transaction was aborted, probably by its timeout of %v", ownTimeout)
	default:
		err.Message += " (another writer has taken the id, the idle id has expired, or the transaction has timed out)"
	}
	t.failed = err
	return err
}

func (t *transaction) commit(ctx context.Context) *Error {
	if !t.begun {
		return nil
	}

	uncertain, err := t.w.end(ctx, true)
	t.decided = uncertain
	switch {
	case err == nil:
		return nil
	case uncertain && !t.prepared:
		return err.unknown("the transaction may have committed")
	}
	return t.doom(err)
}

// fail ends a transaction that did not commit, or not for sure, and returns the error of Transact.
func (t *transaction) fail(ctx context.Context, cause error) error {
	if t.prepared {
		t.w.ended = errorf(ErrInDoubt, "call Recover with the id %q, which decides it by the stored token", t.w.key.name)
		return t.w.ended.because(cause)
	}

	if t.begun && !t.decided {
		if len(t.receipts) > 0 && t.workersFault(ctx) {
			t.taker.Excuse(t.receipts...) // before the abort, which counts as a failed delivery
		}

		// The abort is tried also if the caller's context has ended, which may be why the transaction has failed.
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer t.w.caller.c.clk.AfterFunc(abortWait, cancel).Stop()
		_, err := t.w.end(ctx, false) // after a failure the next transaction repeats it, or the timeout aborts
		if err != nil && t.filled && !t.w.own && !t.w.wasAborted(ctx) {
			return unconfirmed(cause, err)
		}
	}
	return cause
}

// Append is Caller.Append in the transaction. The positions hold if it commits.
func (tx *Tx) Append(ctx context.Context, topic string, records []Record, o AppendOptions) ([]Result, error) {
	t := tx.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.usable(); err != nil {
		return nil, err
	}

	o.Split = o.Expect == nil // the transaction makes several batches atomic
	a, err := tx.caller.plan(ctx, topic, records, o)
	if err != nil {
		return nil, t.doom(err)
	}
	if len(records) == 0 {
		return nil, nil
	}

	t.begun = true
	tx.caller.c.running.noteAppend(t, topic)
	a.run(func(parts []*part) { a.deliver(ctx, &t.w.producer, parts) })
	for _, p := range a.parts {
		t.filled = t.filled || p.uncertain || !p.err.is(ErrFenced)
		p.uncertain = false // the abort settles it
	}

	results, err := a.finish()
	return results, t.doom(err).orNil()
}

// Advance stages an offset of a group, if the group has no members and its offset is from; -1 stands for none. It waits
// for another transaction that has staged one.
func (tx *Tx) Advance(ctx context.Context, group string, from, to Position) error {
	_, err := tx.AdvanceAll(ctx, []Advance{{group, from, to}})
	return err
}

// advance does the work of Advance, under the transaction's mu. A partition that is advanced again must go on from the
// offset that the transaction has staged there.
func (tx *Tx) advance(ctx context.Context, group string, from, to Position) *Error {
	t, c := tx.t, tx.caller
	if err := t.checkAdvance(group, from, to); err != nil {
		return err
	}

	key, step := groupPartition{group, topicPartition{to.Topic, to.Partition}}, advance{from.Offset, to.Offset}
	if before, ok := t.staged[key]; ok { // the broker compares with what is committed
		if before.to != from.Offset { // not ErrMoved: the abort undoes before.to, so nobody may go on from there
			return errorf(ErrInvalid, "this transaction has already moved group %q in partition %d of topic %q; "+
				"name the partition once, or let from be %d, not %d", group, to.Partition, to.Topic, before.to, from.Offset)
		}
		step.from = before.from
	}

	err := tx.stage(ctx, key, step)
	if err.is(ErrOutOfRange) {
		now, err := c.committed(ctx, group, []kmsg.OffsetFetchRequestTopic{
			{Topic: to.Topic, Partitions: []int32{to.Partition}}})
		if err != nil || len(now) != 1 {
			return errorf(ErrUnavailable, "group %q is not at offset %d, and its offset cannot be read", group, from.Offset)
		}
		return groupMoved(group, from, now[0].Offset)
	}
	if err != nil {
		return err
	}

	t.noteStaged(key, step)
	return nil
}

func (t *transaction) checkAdvance(group string, from, to Position) *Error {
	if from.Topic != to.Topic || from.Partition != to.Partition || from.Offset < -1 || to.Offset < 0 {
		return errorf(ErrInvalid, "from and to must be offsets of one partition, 0 or above; from may be -1 for none")
	}
	if err := checkName("topic name", to.Topic); err != nil {
		return err
	}
	if t.claimed == [2]string{group, to.Topic} {
		return errorf(ErrInvalid, "Process moves group %q in topic %q by itself; leave out Advance", group, to.Topic)
	}
	return nil
}

func (t *transaction) noteStaged(key groupPartition, step advance) {
	if t.staged == nil {
		t.staged = map[groupPartition]advance{}
	}
	t.staged[key] = step
}

func groupMoved(group string, from Position, actual int64) *Error {
	err := errorf(ErrMoved, "group %q is at offset %d of partition %d of topic %q, not at %d; go on from there", group,
		actual, from.Partition, from.Topic, from.Offset)
	err.Actual = actual
	return err
}

func (tx *Tx) stage(ctx context.Context, at groupPartition, step advance) *Error {
	w, c := tx.t.w, tx.caller
	key := groupKey(at.group)
	p := kmsg.TxnOffsetCommitRequestTopicPartition{Partition: at.partition, Offset: step.to, LeaderEpoch: -1}
	fronttag.AttachFrom(&p.UnknownTags, step.from)
	req := &kmsg.TxnOffsetCommitRequest{Version: 5, TransactionalID: w.key.name, Group: at.group, Generation: -1,
		ProducerID: w.producer.pid, ProducerEpoch: w.producer.epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: at.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{p}}}}

	tx.t.begun = true
	began := c.c.clk.Mono()
	return c.c.retry(ctx, func() *Error {
		err := coordinate(ctx, c, key, req, func(resp *kmsg.TxnOffsetCommitResponse) *Error {
			if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
				return malformed("the partition")
			}
			return key.error(resp.Topics[0].Partitions[0].ErrorCode)
		})

		tx.t.filled = tx.t.filled || err == nil || mayHaveHappened(err)
		switch {
		case err.is(ErrPending) && w.own:
			err.retriable = c.c.clk.Mono()-began < ownPatience
		case err.is(ErrNotFound):
			err.Message = fmt.Sprintf("there is no partition %d of topic %q", at.partition, at.topic)
		}
		return err
	})
}

// Prepare takes the timeout from the transaction and returns its token. From the call on only the token's being stored
// decides the outcome.
func (tx *Tx) Prepare(ctx context.Context) (twophase.Token, error) {
	t, w := tx.t, tx.t.w
	t.mu.Lock()
	defer t.mu.Unlock()
	switch err := t.usable(); {
	case err != nil:
		return twophase.Token{}, err
	case w.claim == 0:
		return twophase.Token{}, t.doom(errorf(ErrInvalid, "Prepare needs a Writer from Recover"))
	case !t.begun:
		return twophase.Token{}, t.doom(errorf(ErrInvalid, "Prepare needs a record or an offset in the transaction"))
	}

	t.prepared = true
	token, err := w.caller.TwoPhase().Prepare(ctx, w.key.name, w.claim)
	if err != nil {
		err = twoPhaseError(err, w.key.name)
		t.failed = &Error{Kind: ErrInDoubt, Message: "Prepare failed", Cause: err}
	}
	return token, err
}
