package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// faults are those that a row meets by itself, in this order. Each checks that it took place, and judges the ledger.
var faults = []struct {
	name string
	do   func(*trial, context.Context) error
}{
	{deletedMarker, (*trial).resume},
	{bareFaults, (*trial).deployAndGrow},
	{"takeover", (*trial).takeover},
	{"start", (*trial).start},
	{"join", (*trial).join},
	{slowJoin, (*trial).joinDuringBatch},
	{"pause", (*trial).pause},
	{"kill", (*trial).kill},
	{"timeout", (*trial).timeout},
	{"repeat", (*trial).repeat},
	{"send back", (*trial).sendBack},
	{bankTroubles, (*trial).troubles},
	{crashUnderLoad, (*trial).crash},
	{movedLeader, (*trial).moveLeader},
}

// meets reports whether the row runs a fault. Even a single one needs the steps that start its instances.
func (r row) meets(fault string) bool {
	switch {
	case needsNewGroup(fault) || needsNewGroup(r.only):
		return fault == r.only
	case fault == bankTroubles || fault == crashUnderLoad || fault == slowJoin || fault == movedLeader:
		return fault == r.only
	case fault == "takeover" && !r.fences:
		return false
	case r.only == "" || fault == "start":
		return true
	case fault == "join":
		return r.only == "pause" || r.only == "kill" || r.only == crashUnderLoad
	}
	return fault == r.only
}

// needsNewGroup reports whether a fault starts its own instance, and so cannot follow any other.
func needsNewGroup(fault string) bool { return fault == deletedMarker || fault == bareFaults }

func (t *trial) runFaults(ctx context.Context) {
	for _, f := range faults {
		if t.meets(f.name) {
			t.step(ctx, f.name, f.do)
		}
	}
	if t.only != "" && t.only != bareFaults { // the others go on to the leader's kill
		t.close()
	}
}

// leaveOpen writes a payment that nobody owes in a transaction, which no timeout ends during a step.
func (t *trial) leaveOpen(ctx context.Context, id, topic string) (*kgo.Client, error) {
	client, err := t.connect(kgo.TransactionalID(t.named(id)), kgo.TransactionTimeout(2*stepLimit))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, client.Close)

	if err := client.BeginTransaction(); err != nil {
		return nil, err
	}
	record := recordOf(t.newPayment(), 0)
	record.Topic = topic
	return client, client.ProduceSync(ctx, record).FirstErr()
}

// takeover starts a worker whose last run has left a transaction open, with nothing to read. One that fences only
// with its first write reads offsets which that run could still move, or waits for the transaction's timeout.
func (t *trial) takeover(ctx context.Context) error {
	last, err := t.leaveOpen(ctx, "billing-0"+t.idSuffix, t.output())
	if err != nil {
		return err
	}
	producer, _, err := last.ProducerID(ctx)
	if err != nil {
		return err
	}
	aborted := t.nextAbort(producer)

	if err := t.startWorker(0); err != nil {
		return err
	}
	defer t.workers[0].stop()

	err = await(ctx, func() error {
		if aborted() == nil {
			return nil
		}
		return t.hasMembers(ctx, 1)
	})
	if err == nil && awaitFor(ctx, time.Minute, aborted) != nil { // a client may join while it fences
		return errUnfenced
	}
	return err
}

// start lets the first instance find payments that are older than its group, and an aborted one.
func (t *trial) start(ctx context.Context) error {
	checkout, err := t.leaveOpen(ctx, "checkout", t.named("payments"))
	if err != nil {
		return err
	}
	if err := checkout.EndTransaction(ctx, kgo.TryAbort); err != nil {
		return err
	}
	if _, err := t.wave(ctx); err != nil {
		return err
	}

	if err := t.startWorker(0); err != nil {
		return err
	}
	return t.judge(ctx)
}

// join starts the second instance while payments arrive.
func (t *trial) join(ctx context.Context) error {
	if err := t.startWorker(1); err != nil {
		return err
	}
	if err := t.judgeBoth(ctx); err != nil {
		return err
	}
	return await(ctx, func() error { return t.hasMembers(ctx, 2) })
}

// pause stops an instance until the other has booked its payments. It has written nothing yet, so no timeout of a
// transaction fences it: only its group or its lock can.
func (t *trial) pause(ctx context.Context) error {
	c, err := t.catch(ctx, 0)
	if err != nil {
		return err
	}
	victim := t.workers[c.instance].process.Load()
	if err := victim.Signal(syscall.SIGSTOP); err != nil {
		return err
	}

	if err := await(ctx, func() error { return t.ledger.has(c.batch...) }); err != nil {
		return err
	}
	if err := await(ctx, func() error { return t.hasMembers(ctx, 1) }); err != nil {
		return err
	}
	if !slices.Contains(t.bank.callers(c.payment), 1-c.instance) {
		return fmt.Errorf("the other instance has not worked on %s", c.payment.ID)
	}

	c.release()
	if err := victim.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	return t.judgeBoth(ctx)
}

// kill ends an instance in its transaction or job, and its supervisor starts it again.
func (t *trial) kill(ctx context.Context) error {
	c, err := t.catchAtWork(ctx)
	if err != nil {
		return err
	}
	t.workers[c.instance].process.Load().Kill()

	if !t.callsFirst {
		if err := await(ctx, c.aborted); err != nil {
			return err
		}
	}
	if err := t.judgeBoth(ctx); err != nil {
		return err
	}

	if len(t.bank.callers(c.payment)) < 2 {
		return fmt.Errorf("%s was booked without a response of the bank", c.payment.ID)
	}
	return nil
}

// timeout lets the bank respond only when the worker's transaction has been aborted.
func (t *trial) timeout(ctx context.Context) error {
	if t.callsFirst {
		return t.outlast(ctx)
	}

	c, err := t.catchAtWork(ctx)
	if err != nil {
		return err
	}
	if err := await(ctx, c.aborted); err != nil {
		return err
	}
	c.release()

	if t.workers[1] == nil {
		return t.judge(ctx)
	}
	return t.judgeBoth(ctx)
}

// outlast wants a call to run once that takes longer than a lock, a session and a transaction, which all last
// lockTime. On a busy machine a renewal or a heartbeat can come late, so the worker has three tries.
func (t *trial) outlast(ctx context.Context) error {
	for range 3 {
		c, err := t.catchAtWork(ctx)
		if err != nil {
			return err
		}
		if err := sleep(ctx, lockTime*3/2); err != nil {
			return err
		}
		c.release()

		if err := t.judge(ctx); err != nil || len(t.bank.callers(c.payment)) == 1 {
			return err
		}
	}
	return errors.New("the worker does not keep its record through a slow call")
}

// repeat has the service's producer send a payment twice, then with another amount, and then three new ones.
func (t *trial) repeat(ctx context.Context) error {
	p := t.newPayment()
	t.ledger.owe(p)
	for range 2 {
		if err := t.submit(ctx, p.encode()); err != nil {
			return err
		}
	}

	p.Cents++
	if err := t.producer.send(ctx, p.encode()); !errors.Is(err, errNotStored) {
		return errors.Join(errors.New("the repeat with another amount was not rejected"), err)
	}

	if err := t.submitNew(ctx); errors.Is(err, errNotStored) {
		return fmt.Errorf("%w: %w", errStuck, err)
	} else if err != nil {
		return err
	}
	return t.judge(ctx)
}

func (t *trial) submitNew(ctx context.Context) error {
	for range 3 {
		p := t.newPayment()
		if err := t.submit(ctx, p.encode()); err != nil {
			return err
		}
		t.ledger.owe(p)
	}
	return nil
}

// sendBack has the bank decline a payment. An operator then sends it back, twice.
func (t *trial) sendBack(ctx context.Context) error {
	p := t.newPayment()
	t.bank.suffer(trouble{declined: p.ID})
	if err := t.submit(ctx, p.encode()); err != nil {
		return err
	}

	if err := await(ctx, func() error { return t.wasSetAside(t.named("failed")) }); err != nil {
		return err
	}
	if err := t.judge(ctx); err != nil { // it is not owed yet
		return err
	}

	t.bank.suffer(trouble{})
	t.ledger.owe(p)

	var err error
	if t.keepsID {
		err = t.submit(ctx, p.encode())
	} else {
		err = t.twice(ctx, sendBackScript+" failed "+t.sender)
	}
	if err != nil {
		return err
	}
	return t.judge(ctx)
}
