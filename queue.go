package sekali

import (
	"context"
	"errors"
	"time"

	"sekali/internal/front"
)

// Receipt names one delivery of a record. It is opaque text that any process may use, also over HTTP, until the
// delivery's lock ends.
type Receipt string

// Delivery is a record that is locked for one worker of a queue.
type Delivery struct {
	Stored

	// Count is 1 the first time that the queue delivers this record.
	Count int

	Receipt Receipt

	// Lock is how long the worker has, from the delivery or from [DB.Renew]. Then the record is delivered again.
	Lock time.Duration
}

// TakeOptions are the options of [DB.Take].
type TakeOptions struct {
	// MaxRecords bounds the deliveries; 0 stands for 1. Their locks all begin at once.
	MaxRecords int

	// MaxBytes bounds the stored batches that they come from; 0 stands for 1 MiB. The first batch may be larger.
	MaxBytes int

	// Wait is how long to wait if no record is available.
	Wait time.Duration
}

// Take locks records of a topic for one worker of the queue that group names. Any number of workers may take from the
// same partitions, so records are not processed in order. The result is empty if no record is available. If ctx ends
// the wait, the error is that of ctx.
//
// The first Take creates the queue, which by default begins at the oldest record and delivers only committed ones. The
// error is [ErrNotFound] instead if the topic has or had a queue from [DB.EnsureQueue] or its equivalents, or if the
// queue was deleted after this DB had used it.
//
// Such a queue drops only what a worker rejects, but has no backoff and no dead letters. [DB.EnsureQueue] creates one
// with both, and another topic than its own is then [ErrInvalid]. [DB.Work] is a whole worker.
func (db *DB) Take(ctx context.Context, group, topic string, o TakeOptions) ([]Delivery, error) {
	taken, err := db.caller.Take(ctx, group, topic,
		front.TakeOptions{MaxRecords: o.MaxRecords, MaxBytes: o.MaxBytes, Wait: o.Wait})
	if e, ok := errors.AsType[*front.Error](err); ok && e.OnlyContext() {
		return nil, e.Cause
	} else if err != nil {
		return nil, err
	}

	page, err := taken.Page(0, 0)
	if err != nil {
		// The caller gets none of these records, so none of them may be dropped for this failed delivery.
		db.caller.Excuse(taken.Receipts...)
		return nil, err
	}

	out := make([]Delivery, len(taken.Receipts))
	for i, r := range taken.Receipts {
		out[i] = Delivery{storedOf(&page.Records[i]), int(r.Count), Receipt(r.String()), taken.Lock}
	}
	return out, nil
}

// NotBefore returns the header that keeps queues from delivering a record before t, by the broker's clock. Other
// readers get the record at once. If the topic's retention would delete it first, its append is [ErrInvalid].
func NotBefore(t time.Time) Header { return Header(front.NotBefore(t)) }

// Accept marks the records as done, for work that may happen more than once; [Tx.Accept] is exactly-once. It also
// succeeds for a record that is done already. Any other stale receipt is [ErrLockLost].
//
// Accept, Release, Reject and Renew are not atomic: after an error, they may have taken effect for other receipts.
func (db *DB) Accept(ctx context.Context, rs ...Receipt) error {
	return db.caller.Acknowledge(ctx, front.Accept, parseReceipts(rs)...)
}

// Release makes the records available again after the queue's backoff, unless they have reached its delivery limit. It
// ignores a receipt whose lock has ended.
func (db *DB) Release(ctx context.Context, rs ...Receipt) error {
	return db.caller.Acknowledge(ctx, front.Release, parseReceipts(rs)...)
}

// ReleaseAfter is [DB.Release] with a delay in place of the backoff. One that is negative or outlasts the record's
// retention is [ErrInvalid].
func (db *DB) ReleaseAfter(ctx context.Context, delay time.Duration, rs ...Receipt) error {
	return db.caller.Settle(ctx, front.Verdict{Ack: front.Release, Delay: &delay}, parseReceipts(rs)...)
}

// Postpone is [DB.ReleaseAfter] for deliveries that have not failed, as when a payment is still pending. They count
// towards neither the delivery limit nor the backoff, unless a transaction has accepted them and aborts.
func (db *DB) Postpone(ctx context.Context, delay time.Duration, rs ...Receipt) error {
	return db.caller.Settle(ctx, front.Verdict{Ack: front.Postpone, Delay: &delay}, parseReceipts(rs)...)
}

// Reject gives the records up without another delivery. They go to the queue's dead letters, or else are dropped.
func (db *DB) Reject(ctx context.Context, rs ...Receipt) error {
	return db.caller.Acknowledge(ctx, front.Reject, parseReceipts(rs)...)
}

// RejectBecause is [DB.Reject] with a reason for the dead letters. A reason over 512 bytes loses its middle.
func (db *DB) RejectBecause(ctx context.Context, reason string, rs ...Receipt) error {
	return db.caller.Settle(ctx, front.Verdict{Ack: front.Reject, Reason: reason}, parseReceipts(rs)...)
}

// Renew starts the locks again. The receipts stay the same.
func (db *DB) Renew(ctx context.Context, rs ...Receipt) error {
	return db.caller.Acknowledge(ctx, front.Renew, parseReceipts(rs)...)
}

// Accept marks the records as done if the transaction commits, and releases them if it aborts. Of all transactions
// that accept a record, at most one commits. With a stale receipt the error is [ErrLockLost].
//
// From this call on, the transaction's timeout takes the place of the locks. So do long work before the transaction,
// with [DB.Renew], or raise [WriterOptions.Timeout]. To reject a record after this call, or to name its delay, call
// [DB.Reject] or [DB.ReleaseAfter] and then return an error: they take effect when the transaction aborts.
func (tx *Tx) Accept(ctx context.Context, rs ...Receipt) error {
	return tx.tx.Accept(ctx, parseReceipts(rs)...)
}

// parseReceipts leaves it to front to reject a malformed one, so that a transaction knows of the failure.
func parseReceipts(rs []Receipt) []front.Receipt {
	out := make([]front.Receipt, len(rs))
	for i, r := range rs {
		out[i] = front.ParseReceipt(string(r))
	}
	return out
}
