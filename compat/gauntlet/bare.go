package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sekali/internal/localcluster"
)

// bareFaults names the faults of the rows whose clients have only an address, a topic and a group set. Such a consumer
// has no transaction, so it may read a payment twice. It must not miss one that was acknowledged.
const bareFaults = "deploy and added partitions"

// How many partitions the topic of a bare row has at first, and in the end.
const (
	firstPartitions = 3
	grownPartitions = 5
)

// bareRow is a client whose one program takes the argument send or worker. The worker only calls the bank.
func bareRow(client, program string) row {
	return row{name: client + "-bare", topics: fmt.Sprint("sekali topic create ${PREFIX}payments -p ", firstPartitions),
		sender: program + " send", worker: program + " worker", only: bareFaults}
}

// deployAndGrow meets the faults that a bare row has by itself.
func (t *trial) deployAndGrow(ctx context.Context) error {
	if err := t.subscribe(ctx); err != nil {
		return fmt.Errorf("at the first start: %w", err)
	}
	if err := t.deploy(ctx, firstPartitions); err != nil {
		return fmt.Errorf("at a deploy: %w", err)
	}

	// Most clients look for new partitions only every five minutes, so the next deploy finds them first.
	grow := fmt.Sprint("sekali topic alter ${PREFIX}payments --partitions ", grownPartitions)
	if err := t.shell(ctx, grow); err != nil {
		return err
	}
	if err := t.deploy(ctx, grownPartitions); err != nil {
		return fmt.Errorf("after partitions were added: %w", err)
	}
	return nil
}

// subscribe starts the worker, and returns when it has read from the first partition. The second is empty, and the
// third has a record that is older than the group, so most clients commit no offset for those two.
func (t *trial) subscribe(ctx context.Context) error {
	if err := t.store(ctx, t.newPayment(), 2); err != nil {
		return err
	}

	if err := t.startWorker(0); err != nil {
		return err
	}
	return t.awaitRead(ctx, 1)
}

// deploy stops the worker gracefully, stores payments in so many partitions, and starts it again.
func (t *trial) deploy(ctx context.Context, count int32) error {
	if err := t.workers[0].terminate(ctx); err != nil {
		return err
	}

	for partition := range count {
		p := t.newPayment()
		if err := t.store(ctx, p, partition); err != nil {
			return err
		}
		t.ledger.owe(p)
	}
	if err := t.submitNew(ctx); err != nil {
		return err
	}

	if err := t.startWorker(0); err != nil {
		return err
	}
	return t.judgeReads(ctx, count)
}

// store writes a payment that is not owed yet. It waits for a partition that the client does not know so far.
func (t *trial) store(ctx context.Context, p payment, partition int32) error {
	return await(ctx, func() error {
		err := t.client.ProduceSync(ctx, recordOf(p, partition)).FirstErr()
		if err != nil {
			t.client.ForceMetadataRefresh()
		}
		return err
	})
}

// awaitRead writes payments that nobody owes, until the worker has read a new one in each of so many partitions.
func (t *trial) awaitRead(ctx context.Context, count int32) error {
	for partition := range count {
		var probes []payment
		for !t.bank.calledForAny(probes...) {
			probe := t.newPayment()
			if err := t.store(ctx, probe, partition); err != nil {
				return fmt.Errorf("partition %d is not read: %w", partition, err)
			}
			probes = append(probes, probe)

			if err := sleep(ctx, 500*time.Millisecond); err != nil {
				return fmt.Errorf("partition %d is not read: %w", partition, err)
			}
		}
	}
	return nil
}

// judgeReads fails if the worker has passed a payment that it owes, in a topic with so many partitions.
func (t *trial) judgeReads(ctx context.Context, count int32) error {
	if err := t.awaitRead(ctx, count); err != nil {
		return err
	}

	found := harms{}
	for _, p := range t.ledger.payments() {
		if !t.bank.calledForAny(p) {
			found[errLost] = append(found[errLost], p.ID)
		}
	}
	return found.err()
}

// sendAndJudge has the row's producer send a dozen payments, one after the other.
func (t *trial) sendAndJudge(ctx context.Context) error {
	for range 4 {
		if err := t.submitNew(ctx); err != nil {
			return err
		}
	}
	return t.judgeReads(ctx, grownPartitions)
}

// killAheadOfFollowers kills the first node after it has run alone for a moment, in which the bare rows begin to send.
// What it acknowledges then is on no other node. The channel is closed when those rows are judged.
func killAheadOfFollowers(ctx context.Context, on *cluster, bare []*trial) (judged <-chan struct{}, _ error) {
	leader, followers := on.Nodes[0], on.Nodes[1:]
	paused := localcluster.Each(followers, (*localcluster.Node).Pause)

	done := make(chan struct{})
	go func() {
		defer close(done)
		each(bare, func(t *trial) { t.step(ctx, "leader's kill", (*trial).sendAndJudge) })
	}()

	slept := sleep(ctx, 500*time.Millisecond)
	killed := leader.Kill()
	return done, errors.Join(paused, slept, killed, localcluster.Each(followers, (*localcluster.Node).Resume))
}
