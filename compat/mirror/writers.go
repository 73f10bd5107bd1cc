package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// abortOneIn is how rarely a client aborts a transaction on purpose.
const abortOneIn = 8

// startWriters writes orders and payments until they are stopped. After an error a writer takes a new client.
func (r *round) startWriters(ctx context.Context, s *site) {
	writers, ctx, running := r.newClients(ctx)
	s.writers = writers
	repeat := func(write func(context.Context, *kgo.Client) error, rest time.Duration, opts ...kgo.Opt) {
		for running.Err() == nil {
			err := s.withClient(ctx, opts, func(cl *kgo.Client) (err error) {
				for err == nil && running.Err() == nil {
					began := time.Now()
					err = write(ctx, cl)
					pause(running, rest+min(2*time.Since(began), time.Second)) // a busy machine gets a lighter load
				}
				return err
			})
			if err != nil && ctx.Err() == nil {
				r.log.Printf("a writer on the %s restarts: %v", s.name, err)
			}
		}
	}
	writers.Go(func() {
		repeat(r.writeOrders, 50*time.Millisecond, kgo.TransactionalID("shop"), kgo.TransactionTimeout(txnTimeout))
	})
	writers.Go(func() { repeat(r.writePayment, 400*time.Millisecond) })
}

// withClient closes its client as soon as ctx ends, since an idempotent producer never gives up a batch by itself.
func (s *site) withClient(ctx context.Context, opts []kgo.Opt, use func(*kgo.Client) error) error {
	cl, err := kgo.NewClient(clientOptions(s.bootstrap(), opts...)...)
	if err != nil {
		return err
	}
	closeClient := sync.OnceFunc(cl.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)()
	return use(cl)
}

// writeOrders writes one transaction with an order in each partition.
func (r *round) writeOrders(ctx context.Context, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	records := r.sent.newRecords(orders, partitions)
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil || rand.N(abortOneIn) == 0 {
		r.sent.add(aborted, records...)
		return errors.Join(err, cl.EndTransaction(ctx, kgo.TryAbort))
	}
	err := cl.EndTransaction(ctx, kgo.TryCommit)
	r.sent.add(outcomeOf(err), records...)
	return err
}

// writePayment writes a record, and commits the offset after it for the group audit. Where ids are recognised, it
// sometimes sends the record again, which leaves a hole for the mirror to copy.
func (r *round) writePayment(ctx context.Context, cl *kgo.Client) error {
	record := withID(r.sent.newRecords(payments, 1)[0])
	err := cl.ProduceSync(ctx, record).FirstErr()
	if r.sent.add(outcomeOf(err), record); err != nil {
		return err
	}
	if err := kadm.NewClient(cl).CommitAllOffsets(ctx, audit, kadm.OffsetsFromRecords(*record)); err != nil {
		return err
	}
	if r.sent.noteAudit(record.Partition, record.Offset+1); r.kafka || rand.N(3) > 0 {
		return nil
	}
	return cl.ProduceSync(ctx, withID(record)).FirstErr()
}

// withID copies a record for a random partition, with its value as message id.
func withID(record *kgo.Record) *kgo.Record {
	return &kgo.Record{Topic: record.Topic, Partition: rand.Int32N(partitions), Value: record.Value,
		Headers: []kgo.RecordHeader{{Key: "message-id", Value: record.Value}}}
}

func outcomeOf(err error) outcome {
	if err != nil {
		return unknown
	}
	return acknowledged
}

// repeatIDs sends every payment to the target again, as an application does that cannot know which ones were lost.
func (r *round) repeatIDs(ctx context.Context) error {
	if r.kafka {
		return nil
	}
	var again []*kgo.Record
	for _, in := range r.sent.of(payments) {
		again = append(again, withID(in.records[0]))
	}
	r.counts[colRepeats] = len(again)
	err := await(ctx, func() error {
		return r.to.withClient(ctx, nil, func(cl *kgo.Client) error { return cl.ProduceSync(ctx, again...).FirstErr() })
	})
	if err != nil {
		return err
	}
	stored, err := r.to.read(ctx, payments)
	if err != nil {
		return err
	}
	return oneEach(again, stored)
}
