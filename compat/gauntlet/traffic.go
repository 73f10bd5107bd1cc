package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func (t *trial) newPayment() payment {
	t.payments++
	return payment{
		ID:      fmt.Sprintf("p%04d", t.payments),
		Account: fmt.Sprint("account-", t.payments%7),
		Cents:   int64(100 + t.payments),
	}
}

func recordOf(p payment, partition int32) *kgo.Record {
	id := kgo.RecordHeader{Key: "message-id", Value: []byte(p.ID + "/0")}
	return &kgo.Record{Partition: partition, Key: []byte(p.Account), Value: p.encode(), Headers: []kgo.RecordHeader{id}}
}

// pay stores payments in one batch. The service then owes them.
func (t *trial) pay(ctx context.Context, partition int32, payments ...payment) error {
	var records []*kgo.Record
	for _, p := range payments {
		records = append(records, recordOf(p, partition))
	}

	t.ledger.owe(payments...)
	return t.client.ProduceSync(ctx, records...).FirstErr()
}

// wave stores two new payments in each partition.
func (t *trial) wave(ctx context.Context) (all []payment, err error) {
	for partition := range int32(partitions) {
		pair := []payment{t.newPayment(), t.newPayment()}
		all = append(all, pair...)
		err = errors.Join(err, t.pay(ctx, partition, pair...))
	}
	return all, err
}

// bookedWave sends waves until the latest is booked. It does not insist on any one, which the service may have lost,
// but sends the next whenever the ledger stands still.
func (t *trial) bookedWave(ctx context.Context) ([]payment, error) {
	for patience := 3 * time.Second; ; patience += patience / 2 {
		wave, err := t.wave(ctx)
		if err != nil {
			return nil, err
		}

		for size := -1; size != t.ledger.size(); {
			size = t.ledger.size()
			err = awaitFor(ctx, patience, func() error { return t.ledger.has(wave...) })
			if err == nil || ctx.Err() != nil {
				return wave, err
			}
		}
	}
}

// judgeBoth sends payments until each instance has worked on a new one, and so is done with what it had before.
// It then judges the ledger.
func (t *trial) judgeBoth(ctx context.Context) error {
	for working := map[int]bool{}; len(working) < len(t.workers); {
		wave, err := t.bookedWave(ctx)
		if err == nil {
			err = sleep(ctx, time.Second)
		}
		if err != nil {
			return fmt.Errorf("%d instances work: %w", len(working), err)
		}

		for _, p := range wave {
			for _, instance := range t.bank.callers(p) {
				working[instance] = true
			}
		}
	}
	return t.judge(ctx)
}

// judge waits until the service has passed all payments, and gives the verdict. No time limit decides that one is
// lost: it is, if later ones of its partition are booked, or if its queue is empty.
func (t *trial) judge(ctx context.Context) error {
	if _, err := t.bookedWave(ctx); err != nil {
		return err
	}
	if t.queue {
		if err := await(ctx, func() error { return t.queueIsEmpty(ctx) }); err != nil {
			return err
		}
	}

	if err := await(ctx, func() error { return t.outputIsRead(ctx) }); err != nil {
		return err
	}
	return errors.Join(t.ledger.verdict(), t.bank.verdict(t.ledger.payments()))
}

// outputIsRead is nil if the ledger has the whole output, in which no transaction is open then.
func (t *trial) outputIsRead(ctx context.Context) error {
	ends, err := t.admin.ListEndOffsets(ctx, t.output())
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}

	for partition := range int32(partitions) {
		end, known := ends.Lookup(t.output(), partition)
		if read := t.ledger.readUpTo(partition); !known || read < end.Offset {
			return fmt.Errorf("partition %d of the output is read up to %d of %d", partition, read, end.Offset)
		}
	}
	return nil
}

func (t *trial) queueIsEmpty(ctx context.Context) error {
	survivor := t.on.urls[len(t.on.urls)-1]
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, survivor+"/v1/queues/"+t.named("payouts"), nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}

	queue := struct{ Depth int64 }{-1}
	if err := errors.Join(json.NewDecoder(resp.Body).Decode(&queue), resp.Body.Close()); err != nil {
		return err
	}
	if queue.Depth != 0 {
		return fmt.Errorf("the queue's depth is %d (%s)", queue.Depth, resp.Status)
	}
	return nil
}

// hasMembers is nil if the service's group is stable with so many members, or if it has no group.
func (t *trial) hasMembers(ctx context.Context, want int) error {
	if !t.group {
		return nil
	}

	groups, err := t.admin.DescribeGroups(ctx, t.named("billing"))
	if err != nil {
		return err
	}
	g := groups[t.named("billing")]
	if g.State != "Stable" || len(g.Members) != want {
		return fmt.Errorf("the group is %q with %d members, want %d", g.State, len(g.Members), want)
	}

	for _, m := range g.Members {
		if t.static && m.InstanceID == nil {
			return fmt.Errorf("the member %s is not static", m.MemberID)
		}
	}
	return nil
}

// openProducer returns the id of a producer that has records of an open transaction in the output.
func (t *trial) openProducer(ctx context.Context) (int64, error) {
	var output kadm.TopicsSet
	for partition := range int32(partitions) {
		output.Add(t.output(), partition)
	}

	described, err := t.admin.DescribeProducers(ctx, output)
	for _, p := range described.SortedProducers() {
		if p.CurrentTxnStartOffset >= 0 {
			return p.ProducerID, nil
		}
	}
	return 0, errors.Join(err, errors.New("no transaction is open"))
}
