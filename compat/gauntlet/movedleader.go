package main

import (
	"context"
	"fmt"
)

// movedLeader names the fault in which the ledger's leader moves to the node that leads another output. If one send
// goes to both nodes, kafkajs does not repeat the ledger's part, because its new leader has responded already.
const movedLeader = "moved leader"

// moveLeader lets the worker learn the leaders of two outputs in a first round, and find one outdated in the second.
func (t *trial) moveLeader(ctx context.Context) error {
	if err := t.giveTo(ctx, t.named("invalid"), 2); err != nil {
		return err
	}

	for _, node := range []int32{1, 2} {
		if err := t.giveTo(ctx, t.output(), node); err != nil {
			return err
		}
		if err := t.payAmongInvalid(ctx); err != nil {
			return err
		}
		if err := t.judge(ctx); err != nil {
			return err
		}
	}
	return nil
}

// giveTo makes one of the three nodes the leader of a whole topic.
func (t *trial) giveTo(ctx context.Context, topic string, node int32) error {
	move := fmt.Sprintf("sekali topic move %s --to %d,%d,%d --execute", topic, node, node%3+1, (node+1)%3+1)
	if err := await(ctx, func() error { return t.shell(ctx, move) }); err != nil {
		return err
	}

	return await(ctx, func() error {
		if err := t.shell(ctx, "sekali cluster elect "+topic); err != nil {
			return err
		}
		return t.isLedBy(ctx, topic, node)
	})
}

func (t *trial) isLedBy(ctx context.Context, topic string, node int32) error {
	found, err := t.admin.ListTopics(ctx, topic)
	if err != nil {
		return err
	}

	for _, p := range found[topic].Partitions {
		if p.Leader != node {
			return fmt.Errorf("node %d leads %s-%d", p.Leader, topic, p.Partition)
		}
	}
	return found.Error()
}

// payAmongInvalid stores a payment between two invalid ones, in one batch.
func (t *trial) payAmongInvalid(ctx context.Context) error {
	before, p, after := t.newPayment(), t.newPayment(), t.newPayment()
	before.Cents, after.Cents = 0, 0

	t.ledger.owe(p)
	return t.client.ProduceSync(ctx, recordOf(before, 0), recordOf(p, 0), recordOf(after, 0)).FirstErr()
}
