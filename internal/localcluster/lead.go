package localcluster

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Prefer makes a node the preferred leader of every partition that it has a replica of, and waits until it leads them.
func (c *Cluster) Prefer(ctx context.Context, n *Node) error {
	if err := c.AwaitInSync(ctx); err != nil {
		return err
	}
	if err := c.Await(ctx, func() error { return putFirst(ctx, n) }); err != nil {
		return err
	}
	return c.Rebalance(ctx)
}

// putFirst moves a node to the front of each list of replicas.
func putFirst(ctx context.Context, n *Node) error {
	m, err := n.Metadata(ctx)
	if err != nil {
		return err
	}

	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	for _, t := range m.Topics {
		topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: *t.Topic}
		for _, p := range t.Partitions {
			if i := slices.Index(p.Replicas, n.ID); i >= 0 {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{
					Partition: p.Partition, Replicas: slices.Concat(p.Replicas[i:], p.Replicas[:i]),
				})
			}
		}
		req.Topics = append(req.Topics, topic)
	}

	resp, err := Request[*kmsg.AlterPartitionAssignmentsResponse](ctx, n, req)
	if err != nil {
		return err
	}
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}
