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

// layout is what a promotion covers. Its name begins those of its topics, and is its group and its transactional id.
type layout struct {
	name       string
	topics     []string
	partitions int32 // of each
}

const oneTopic, manyTopics = "partitions", "topics"

func promotionOn(layout string, nodes int) string {
	return fmt.Sprint("promotion of ", layout, ", nodes: ", nodes)
}

func (b *bench) promotion(ctx context.Context) error {
	return b.promoteAll(ctx, layout{oneTopic, numbered(oneTopic, 1), int32(b.wide)}, 1, localcluster.Size)
}

func (b *bench) promotionOfTopics(ctx context.Context) error {
	return b.promoteAll(ctx, layout{manyTopics, numbered(manyTopics, b.wide), 1}, localcluster.Size)
}

func (b *bench) promoteAll(ctx context.Context, l layout, sizes ...int) error {
	if err := b.fillWide(ctx, l); err != nil {
		return err
	}
	for range b.Rounds {
		for _, nodes := range sizes {
			if err := b.onTarget(ctx, nodes, func(target *side) error { return b.promote(ctx, target, l) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// fillWide leaves a committed record, an open transaction and a group's offset in every partition.
func (b *bench) fillWide(ctx context.Context, l layout) error {
	if err := errors.Join(b.source.createAll(ctx, l.topics, l.partitions), b.source.AwaitInSync(ctx)); err != nil {
		return err
	}
	cl, err := b.source.newClient(kgo.TransactionalID(l.name), kgo.TransactionTimeout(15*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer cl.Close()
	var offsets kadm.Offsets
	write := func() error {
		var records []*kgo.Record
		for _, topic := range l.topics {
			for p := range l.partitions {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, valueBytes)})
				offsets.AddOffset(topic, p, 1, -1)
			}
		}
		return errors.Join(cl.BeginTransaction(), cl.ProduceSync(ctx, records...).FirstErr())
	}
	if err := errors.Join(write(), cl.EndTransaction(ctx, kgo.TryCommit), write()); err != nil {
		return err
	}
	return b.source.admin.CommitAllOffsets(ctx, l.name, offsets)
}

func (b *bench) promote(ctx context.Context, target *side, l layout) error {
	p, err := b.follow(ctx, target, l.name+"[0-9]+")
	if err != nil {
		return err
	}
	p.Kill()
	began := time.Now()
	if err := complete(b.command(ctx, target, "promote", "--execute")); err != nil {
		return err
	}
	b.figures.Add(promotionOn(l.name, len(target.Nodes)), "s", ours, time.Since(began).Seconds())

	stable, listErr := target.admin.ListCommittedOffsets(ctx, l.topics...)
	group, err := target.admin.FetchOffsets(ctx, l.name)
	if err := errors.Join(listErr, err); err != nil {
		return err
	}
	const recordsAndMarkers = 4
	for _, topic := range l.topics {
		for p := range l.partitions {
			if end, at := stable[topic][p].Offset, group[topic][p].At; end < recordsAndMarkers || at != 1 {
				return fmt.Errorf("after the promotion, %s-%d is stable up to %d and its group is at %d", topic, p, end, at)
			}
		}
	}
	return nil
}
