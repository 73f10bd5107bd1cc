package main

import (
	"context"
	"fmt"
	"time"
)

// bankTroubles names the fault of the rows in which an example has its own timeout for the bank. In all other rows it
// waits for as long as a step lasts, so that the bank can keep it at one place.
const bankTroubles = "bank's troubles"

// againstBank returns a row that meets only that fault.
func (r row) againstBank() row {
	r.name += "-bank"
	r.only = bankTroubles
	return r
}

// troubles lets the bank fail in each way in turn. No payment may pass for declined.
func (t *trial) troubles(ctx context.Context) error {
	for _, fault := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"slow", t.slowBank}, {"silent", t.silentBank}, {"down", t.bankDown}, {"broken", t.brokenPayment},
	} {
		if err := fault.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", fault.name, err)
		}
		if err := t.judge(ctx); err != nil {
			return fmt.Errorf("after %s: %w", fault.name, err)
		}
	}

	if t.wasSetAside(t.named("failed")) == nil {
		return fmt.Errorf("%s has a payment, but the bank has declined none", t.named("failed"))
	}
	return nil
}

// slowBank stores more payments at once than fit into a transaction's timeout.
func (t *trial) slowBank(ctx context.Context) error {
	t.bank.suffer(trouble{delay: 1200 * time.Millisecond})
	defer t.bank.suffer(trouble{})

	var batch []payment
	for range 12 {
		batch = append(batch, t.newPayment())
	}
	if err := t.pay(ctx, 0, batch...); err != nil {
		return err
	}
	return await(ctx, func() error { return t.ledger.has(batch...) })
}

// silentBank charges a payment, and never responds to that call.
func (t *trial) silentBank(ctx context.Context) error {
	c, err := t.catch(ctx, 1)
	if err != nil {
		return err
	}
	return await(ctx, func() error { return t.ledger.has(c.batch...) })
}

// bankDown rejects all calls until the worker has asked twice for a payment.
func (t *trial) bankDown(ctx context.Context) error {
	t.bank.suffer(trouble{down: true})
	defer t.bank.suffer(trouble{})

	p := t.newPayment()
	if err := t.pay(ctx, 0, p); err != nil {
		return err
	}
	return await(ctx, func() error {
		if len(t.bank.callers(p)) < 2 {
			return fmt.Errorf("the worker has not asked again for %s", p.ID)
		}
		return nil
	})
}

// brokenPayment charges a payment, but gives no outcome for it until it is set aside and the next one is booked.
// An operator then sends it back or redrives it, twice.
func (t *trial) brokenPayment(ctx context.Context) error {
	if t.queue {
		if err := t.shell(ctx, "sekali group alter ${PREFIX}payouts --set share.delivery.count.limit=2"); err != nil {
			return err
		}
	}

	broken, next := t.newPayment(), t.newPayment()
	t.bank.suffer(trouble{broken: broken.ID})
	if err := t.pay(ctx, 0, broken, next); err != nil {
		return err
	}

	if err := await(ctx, func() error { return t.wasSetAside(t.unresolved()) }); err != nil {
		return err
	}
	if err := await(ctx, func() error { return t.ledger.has(next) }); err != nil {
		return err
	}
	if t.ledger.has(broken) == nil {
		return fmt.Errorf("%s was booked without an outcome", broken.ID)
	}

	t.bank.suffer(trouble{})
	if t.queue {
		return t.twice(ctx, "sekali queue redrive ${PREFIX}payouts --execute")
	}
	return t.twice(ctx, sendBackScript+" unresolved "+t.sender)
}
