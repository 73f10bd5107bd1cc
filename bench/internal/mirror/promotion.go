package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// wideTopic also names its group and its transactional id.
const wideTopic = "wide"

func promotionOn(nodes int) string { return fmt.Sprint("promotion, nodes: ", nodes) }

func (b *bench) promotion(ctx context.Context) error {
	if err := b.fillWide(ctx); err != nil {
		return err
	}
	for range b.Rounds {
		for _, nodes := range []int{1, localcluster.Size} {
			if err := b.onTarget(ctx, nodes, func(target *side) error { return b.promote(ctx, target) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// fillWide leaves a committed record, an open transaction and a group's offset in every partition.
func (b *bench) fillWide(ctx context.Context) error {
	if err := b.source.CreateTopic(ctx, wideTopic, int32(b.wide), nil); err != nil {
		return err
	}
	cl, err := b.source.newClient(kgo.TransactionalID(wideTopic), kgo.TransactionTimeout(15*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer cl.Close()
	var offsets kadm.Offsets
	write := func() error {
		var records []*kgo.Record
		for p := range int32(b.wide) {
			records = append(records, &kgo.Record{Topic: wideTopic, Partition: p, Value: make([]byte, valueBytes)})
			offsets.AddOffset(wideTopic, p, 1, -1)
		}
		return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, records...).FirstErr())
	}
	if err := errors.Join(write(), cl.EndTransaction(ctx, kgo.TryCommit), write()); err != nil {
		return err
	}
	return b.source.admin.CommitAllOffsets(ctx, wideTopic, offsets)
}

func (b *bench) promote(ctx context.Context, target *side) error {
	p, err := b.follow(ctx, target, wideTopic)
	if err != nil {
		return err
	}
	p.Kill()
	began := time.Now()
	if err := complete(b.command(ctx, target, "promote", "--execute")); err != nil {
		return err
	}
	b.figures.Add(promotionOn(len(target.Nodes)), "s", ours, time.Since(began).Seconds())

	stable, listErr := target.admin.ListCommittedOffsets(ctx, wideTopic)
	group, err := target.admin.FetchOffsets(ctx, wideTopic)
	if err := errors.Join(listErr, err); err != nil {
		return err
	}
	const recordsAndMarkers = 4
	for p := range int32(b.wide) {
		if end, at := stable[wideTopic][p].Offset, group[wideTopic][p].At; end < recordsAndMarkers || at != 1 {
			return fmt.Errorf("after the promotion, partition %d is stable up to %d and its group is at %d", p, end, at)
		}
	}
	return nil
}
