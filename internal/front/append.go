package front

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/front/fronttag"
)

const (
	idBytesMax = 256
	// sequencesMax is how many partitions an idempotent producer remembers before another takes its place.
	sequencesMax = 10_000
)

// AppendOptions are the options of Append.
type AppendOptions struct {
	Expect     *Position // the records go to that partition, and only if its log ends at that offset
	FirstAlone bool      // the other partitions are sent only after that of record 0 has succeeded
	NoWait     bool      // ErrPending is returned and not waited out

	// Split lets a partition's records take several batches, of which a failure may leave the first ones stored.
	Split bool
	// SkipLarge, with Split, fails only the record that is past max.message.bytes, and not the call.
	SkipLarge bool
	// Together, if set, places all records without a partition and a key as if they had this id.
	Together string
}

// producer is a producer id with its sequence numbers. One call has it at a time.
type producer struct {
	pid       int64
	epoch     int16
	txnID     *string
	sequences map[topicPartition]int32 // the next of each
}

type topicPartition struct {
	topic     string
	partition int32
}

// part is one batch: of a call that was planned, or an open one.
type part struct {
	partition int32
	indexes   []int // of its records in the call
	bytes     int   // of its batch, as planned
	ids       bool
	next      *part // of the same partition
	follows   bool  // it is the next of another
	open      openBatch

	by       *producer // whose numbers it has; nil: it is to be built
	sequence int32
	batch    batch.View

	err       *Error // of the last attempt
	done      bool   // stored, or failed for good
	uncertain bool   // an attempt may have stored it
	base      int64  // of a part that is stored
	drops     []fronttag.Drop
}

func (p *part) isOpen() bool { return p.open.count > 0 }

// count is the number of its records.
func (p *part) count() int32 {
	if p.isOpen() {
		return p.open.count
	}
	return int32(len(p.indexes))
}

// appending is one call, or the sending of open batches, which has no records.
type appending struct {
	Caller
	topic    string
	records  []Record
	o        AppendOptions
	idHeader string
	now      int64   // the timestamp of records that have none
	skipping bool    // SkipLarge is in effect
	parts    []*part // that of record 0 first
	to       *route  // by which it was divided

	// stumbled, if set, is called after each failed attempt. With true the call gives up.
	stumbled func(err *Error, uncertain bool) bool
	// writing, if set, is true while the call may be in the own node's write, which no context ends.
	writing *atomic.Bool
}

// Append stores records and returns when they are durable. Those of one partition are stored all or not at all, unless
// o.Split is set. The results are nil if nothing was sent; else there is one for each record, and the error is the
// first of theirs. Small concurrent calls of one identity for one partition share a batch.
func (c Caller) Append(ctx context.Context, topic string, records []Record, o AppendOptions) ([]Result, error) {
	if results, err, ok := c.appendShared(ctx, topic, records, &o); ok {
		return results, err.orNil()
	}

	a, err := c.plan(ctx, topic, slices.Clone(records), o) // the copy lets the usual call keep its records on the stack
	if err != nil || len(records) == 0 {
		return nil, err.orNil()
	}
	if err := a.store(ctx); err != nil {
		return nil, err.about(records)
	}
	if o.Expect != nil {
		a.awaitCompetitor(ctx)
	}

	results, err := a.finish()
	return results, err.orNil()
}

// store delivers the parts. It fails only if it has sent nothing; other errors are in the parts.
func (a *appending) store(ctx context.Context) *Error {
	lent, err := a.c.producers.borrow(ctx, a.c)
	if err != nil {
		return err
	}
	defer a.c.producers.giveBack(lent)

	a.storeAs(ctx, lent)
	return nil
}

func (a *appending) storeAs(ctx context.Context, lent *loan[producer]) {
	a.run(func(parts []*part) { a.deliverAs(ctx, lent, parts) })

	// A batch that may yet be stored must not share its sequence numbers with another.
	doubtful := slices.ContainsFunc(a.parts, func(p *part) bool { return p.err != nil && p.uncertain })
	overgrown := lent.item != nil && len(lent.item.sequences) > sequencesMax
	if doubtful || overgrown {
		lent.item = nil
	}
}

// retry repeats an attempt as Client.retry does, but reports each failure to a.stumbled, which may give up.
func (a *appending) retry(ctx context.Context, attempt func() *Error) *Error {
	return a.c.retry(ctx, func() *Error {
		err := attempt()
		if err == nil || a.stumbled == nil {
			return err
		}

		if uncertain := slices.ContainsFunc(a.parts, func(p *part) bool { return p.uncertain }); a.stumbled(err, uncertain) {
			return &Error{Kind: ErrUnavailable}
		}
		return err
	})
}

// deliverAs delivers parts with an idempotent producer. One that a log no longer follows, as after its topic was
// created again, is replaced.
func (a *appending) deliverAs(ctx context.Context, lent *loan[producer], parts []*part) {
	for replaced := false; ; replaced = true {
		if lent.item == nil {
			p := &producer{pid: -1, epoch: -1}
			if err := a.retry(ctx, func() *Error { return a.initProducer(ctx, p, 0) }); err != nil {
				for _, part := range parts {
					part.err = err
				}
				return
			}
			lent.item = p
		}

		a.deliver(ctx, lent.item, parts)

		// If a log has rejected the producer, the parts that are surely not stored go once more, with a new one.
		var lost []*part
		for _, p := range parts {
			if p.err.hasCode(kerr.OutOfOrderSequenceNumber, kerr.UnknownProducerID, kerr.InvalidProducerEpoch) {
				lent.item = nil
				if !p.uncertain && !replaced {
					p.err, p.done = nil, false
					lost = append(lost, p)
				}
			}
		}

		parts = lost
		if parts == nil {
			return
		}
	}
}

// initProducer makes one attempt at a producer id, or at the next epoch of the one that p has.
func (c Caller) initProducer(ctx context.Context, p *producer, timeoutMs int32) *Error {
	req := &kmsg.InitProducerIDRequest{Version: 5, TransactionalID: p.txnID, TransactionTimeoutMillis: timeoutMs,
		ProducerID: p.pid, ProducerEpoch: p.epoch}
	take := func(resp *kmsg.InitProducerIDResponse, err *Error) *Error {
		if err == nil {
			p.pid, p.epoch = resp.ProducerID, resp.ProducerEpoch
			p.sequences = map[topicPartition]int32{}
		}
		return err
	}

	if p.txnID != nil {
		key := txnKey(*p.txnID)
		return coordinate(ctx, c, key, req, func(resp *kmsg.InitProducerIDResponse) *Error {
			return take(resp, key.error(resp.ErrorCode))
		})
	}

	got, err := c.anyNode(ctx, req, 0)
	if err != nil {
		return err
	}
	resp := got.(*kmsg.InitProducerIDResponse)
	if err = codeError(resp.ErrorCode, nil, "producer", clientID); err.is(ErrDenied) {
		err.Message = "the caller may write to no topic"
	}
	return take(resp, err)
}

func checkRecords(topic string, records []Record, o *AppendOptions) *Error {
	switch e := o.Expect; {
	case e == nil:
	case e.Topic != topic && e.Topic != "", e.Offset < 0:
		return errorf(ErrInvalid, "the expected end must be an offset of topic %.300q, 0 or above", topic)
	case len(records) == 0:
		return errorf(ErrInvalid, "an expected end needs at least one record")
	}

	for i := range records {
		switch r := &records[i]; {
		case len(r.ID) > idBytesMax:
			return errorf(ErrInvalid, "the id of record %d has %d bytes; at most %d are allowed", i, len(r.ID), idBytesMax)
		case !r.Time.IsZero() && r.Time.UnixMilli() < 0:
			return errorf(ErrInvalid, "the time of record %d is before 1970", i)
		case o.Expect != nil && r.Partition != nil && *r.Partition != o.Expect.Partition:
			return errorf(ErrInvalid, "record %d names partition %d, but the expected end is of partition %d", i,
				*r.Partition, o.Expect.Partition)
		}
	}
	return nil
}

// build makes the batch of a part, which takes the producer's next sequence numbers.
func (a *appending) build(p *part, by *producer) {
	key := topicPartition{a.topic, p.partition}
	p.by, p.sequence = by, by.sequences[key]
	by.sequences[key] = batch.SeqAdd(p.sequence, p.count())
	if p.isOpen() {
		p.batch = p.open.seal(by.pid, by.epoch, p.sequence)
		return
	}

	var b batch.Builder
	b.Grow(p.bytes)
	for _, i := range p.indexes {
		encode(&b, &a.records[i], a.idHeader, a.now)
	}

	var attrs batch.Attrs
	if by.txnID != nil {
		attrs = batch.AttrTransactional
	}
	p.batch = b.Done(attrs, by.pid, by.epoch, p.sequence)
}
