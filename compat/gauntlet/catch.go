package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// caught is a worker that waits for the bank.
type caught struct {
	instance int
	payment  payment   // for which it has called
	batch    []payment // that were stored with it
	release  func()    // lets the bank respond

	// aborted is nil once the worker's transaction is known to be aborted. Only catchAtWork sets it.
	aborted func() error
}

// catch stores a batch of four payments, and waits until a worker calls the bank for the one with this index.
func (t *trial) catch(ctx context.Context, index int) (caught, error) {
	var c caught
	for range 4 {
		c.batch = append(c.batch, t.newPayment())
	}
	c.payment = c.batch[index]
	c.release = t.bank.trap(c.payment)

	if err := t.pay(ctx, rand.Int32N(partitions), c.batch...); err != nil {
		return c, err
	}

	err := await(ctx, func() error {
		callers := t.bank.callers(c.payment)
		if len(callers) == 0 {
			return fmt.Errorf("no worker has called the bank for %s", c.payment.ID)
		}
		c.instance = callers[0]
		return nil
	})
	return c, err
}

// catchAtWork catches a worker whose transaction is open at the node, with results in it or in the worker's buffer.
// A worker that calls the bank first is caught with a record in hand. The service must have no other work.
func (t *trial) catchAtWork(ctx context.Context) (caught, error) {
	for {
		c, err := t.catch(ctx, 1)
		if err != nil || t.callsFirst {
			return c, err
		}

		c.aborted = t.watchTransaction(ctx, c.batch[0])
		if c.aborted != nil {
			return c, nil
		}

		// The client has divided the batch, and this payment is the first of its transaction.
		c.release()
		if err := t.judge(ctx); err != nil {
			return c, fmt.Errorf("no worker was caught in a transaction: %w", err)
		}
	}
}

// watchTransaction returns a check that passes once the open transaction with a payment is aborted. It returns nil if
// there is no such transaction.
func (t *trial) watchTransaction(ctx context.Context, p payment) (aborted func() error) {
	const patience = 3 * time.Second

	if t.buffers {
		aborted = t.nextCall(p)
		if awaitFor(ctx, patience, func() error { return t.ledger.has(p) }) == nil {
			return nil
		}
		return aborted
	}

	var producer int64
	err := awaitFor(ctx, patience, func() (err error) {
		producer, err = t.openProducer(ctx)
		return err
	})
	if err != nil {
		return nil
	}
	return t.nextAbort(producer)
}

// nextCall returns a check that passes once the bank gets one more call for a payment to which it has responded.
func (t *trial) nextCall(p payment) func() error {
	before := len(t.bank.callers(p))
	return func() error {
		if len(t.bank.callers(p)) == before {
			return errors.New("the transaction is not repeated")
		}
		return nil
	}
}

// nextAbort returns a check that passes once the output has one more abort marker of the producer.
func (t *trial) nextAbort(producer int64) func() error {
	before := t.ledger.abortsOf(producer)
	return func() error {
		if t.ledger.abortsOf(producer) == before {
			return errors.New("the transaction is not aborted")
		}
		return nil
	}
}
