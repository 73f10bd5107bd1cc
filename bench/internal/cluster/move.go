package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/bench/shape"
	"sekali/internal/localcluster"
)

var (
	moveMiB   = opt.Flags.Int64("move-mib", 5<<10, "size of the partition that moves, in MiB")
	moveQuiet = opt.Flags.Duration("move-quiet", 20*time.Second, "of load without a move, before it and after it")
)

// bystanders is the load whose acknowledgements are timed. It writes to the partition that moves, among others.
var bystanders = shape.Shape{Clients: 4, Records: 1}

var moveRow = row{
	name: "move", title: "p99 of acknowledgements while a large partition moves", target: "≤ 3 × without the move",
	partitions: 3, warmUp: bystanders, measure: latencyInAMove, met: atMost(3),
}

// latencyInAMove fills partition 0 on nodes 1 and 2, and moves it to 3 and 2 at the default throttle, so its leader
// changes too. The move is compared with the mean of a run before it and one after it.
func latencyInAMove(ctx context.Context, c *localcluster.Cluster, partitions int32) (*result, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	adm, load := kadm.NewClient(cl), bystanders.Over(partitions)
	if err := move(ctx, c, adm, 1, 2); err != nil {
		return nil, err
	}
	if _, err := (shape.Shape{Clients: 1, Partitions: 1, Total: *moveMiB << 10}).Run(ctx, c, topic, 0); err != nil {
		return nil, err
	}
	before, err := load.Run(ctx, c, topic, *moveQuiet)
	if err != nil {
		return nil, err
	}
	moving, stop := context.WithCancel(ctx)
	defer stop()
	moved := make(chan error, 1)
	go func() {
		defer stop()
		moved <- errors.Join(sleep(moving, shape.LeadIn), move(moving, c, adm, 3, 2))
	}()
	during, err := load.Run(moving, c, topic, 24*time.Hour)
	if during == nil || !errors.Is(err, context.Canceled) {
		return nil, fmt.Errorf("the load ended before the move: %w", err)
	}
	if err := <-moved; err != nil {
		return nil, err
	}
	after, err := load.Run(ctx, c, topic, *moveQuiet)
	if err != nil {
		return nil, err
	}
	ratio := 2 * during.Latency.P99 / (before.Latency.P99 + after.Latency.P99)
	return &result{
		values: []float64{ratio},
		text: fmt.Sprintf("%.2f × (%.2f ms; %.2f before, %.2f after; %d MiB in %.0f s)", ratio, during.Latency.P99,
			before.Latency.P99, after.Latency.P99, *moveMiB, during.Seconds),
	}, nil
}

// move returns when partition 0 has these replicas.
func move(ctx context.Context, c *localcluster.Cluster, adm *kadm.Client, replicas ...int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, replicas)
	begun, err := adm.AlterPartitionAssignments(ctx, req)
	if err = errors.Join(err, begun.Error()); err != nil {
		return fmt.Errorf("move to %v: %w", replicas, err)
	}
	return c.Await(ctx, func() error {
		left, err := adm.ListPartitionReassignments(ctx, kadm.TopicsSet{topic: {0: {}}})
		if err == nil && len(left.Sorted()) > 0 {
			return errors.Join(fmt.Errorf("the move to %v has not ended", replicas), sleep(ctx, watchEvery))
		}
		return err
	})
}
