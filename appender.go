package sekali

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"sekali/internal/front"
)

// AppenderOptions are the options of [DB.Appender].
type AppenderOptions struct {
	// MaxBytes bounds the memory of the calls that have no outcome yet; 0 stands for 16 MiB. A larger call is accepted
	// when no other is queued.
	MaxBytes int
}

// Appender appends to a topic without waiting for the flush. Each partition gets the records in the order of the calls,
// exactly once. After the first call that fails it sends nothing more, so no partition has a record behind a missing
// one. Calls that were not sent, and later ones, fail with [ErrRejected]. Those sent with the failed one
// may be stored in other partitions. To go on, take a new Appender, and repeat only the records whose
// [Result] has an error; after [ErrUnknownOutcome], only those that have an ID.
//
// Nothing is durable until [Pending.Wait] or [Appender.Flush] says so. Call Flush before [DB.Close], which fails what
// is still queued and then returns [ErrDropped]. An Appender holds nothing else that must be closed, and any number of
// goroutines may use it.
type Appender struct {
	queue *front.Appender
	topic string
	ages  *ageWarner
	err   error
}

// ErrDropped is returned by [DB.Close] if records were queued in an [Appender] when the DB or the Appender's context
// ended, and no [Appender.Flush] has reported that. The DB is closed all the same. The [Pending] of each call tells
// whether its records are stored.
var ErrDropped = errors.New("sekali: queued records were dropped")

// dropped returns ErrDropped if the end of a client has failed queued records.
func dropped(c *front.Client) error {
	if n := c.Dropped(); n > 0 {
		return fmt.Errorf("%w: %d were not acknowledged; call Appender.Flush before Close", ErrDropped, n)
	}
	return nil
}

// Pending is a call of [Appender.Append].
type Pending struct{ call front.Pending }

// Appender returns an Appender that sends, and waits out outages, until ctx ends.
func (db *DB) Appender(ctx context.Context, topic string, o AppenderOptions) *Appender {
	a := &Appender{queue: db.caller.Appender(ctx, topic, cmp.Or(o.MaxBytes, 16<<20)), topic: topic, ages: db.ages}
	if o.MaxBytes < 0 {
		a.err = fmt.Errorf("%w: the Appender's MaxBytes is negative", ErrInvalid)
	}
	return a
}

// Append copies records into the queue. They are placed and stored as by [DB.Append]. If the queue is full, it waits
// for room until ctx ends, and then fails with [ErrFull]. After an error these records are not queued, and the other
// calls go on: Flush does not report it. Once the Appender's own context has ended, the error is [ErrRejected].
func (a *Appender) Append(ctx context.Context, rs ...Record) (*Pending, error) {
	// This much is inlined, so a caller that drops the Pending does not allocate it.
	return a.enqueue(ctx, rs, new(Pending))
}

// enqueue fills in p and returns it.
func (a *Appender) enqueue(ctx context.Context, rs []Record, p *Pending) (_ *Pending, err error) {
	if a.err != nil {
		return nil, a.err
	}

	var few [fewRecords]front.Record
	records := appendFront(few[:0], rs)
	p.call, err = a.queue.Append(ctx, records)
	if err != nil {
		return nil, err
	}
	a.ages.warn(ctx, a.topic, records)
	return p, nil
}

// Flush waits until all earlier calls have their outcome. It returns nil if every call is stored, and else the error of
// the first that failed, or [ErrUnknownOutcome] if any call has that.
//
// If ctx ends first, the error is [ErrUnknownOutcome] and the calls go on.
func (a *Appender) Flush(ctx context.Context) error { return cmp.Or(a.err, a.queue.Flush(ctx)) }

// Done is closed when the call has its outcome. Calls get theirs in the order in which they were queued.
func (p *Pending) Done() <-chan struct{} { return p.call.Done() }

// Wait returns what [DB.Append] would. If ctx ends first, the error is [ErrUnknownOutcome], but the call goes on: wait
// again, and do not repeat it.
func (p *Pending) Wait(ctx context.Context) ([]Result, error) {
	got, err := p.call.Wait(ctx)
	return resultsOf(p.call.Topic(), p.call.Records(), got, err)
}
