package localcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	pollEvery    = 20 * time.Millisecond
	requestLimit = 30 * time.Second
)

// Await repeats try until it succeeds. It gives up with try's last error when ctx ends, and when a node has crashed.
func (c *Cluster) Await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}

		for _, n := range c.Nodes {
			if err := n.crashed(); err != nil {
				return err
			}
		}

		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(pollEvery):
		}
	}
}

// Request sends req to this very node, once.
func Request[R kmsg.Response](ctx context.Context, n *Node, req kmsg.Request) (none R, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	resp, err := n.client.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return none, fmt.Errorf("node %d: %w", n.ID, err)
	}
	return resp.(R), nil
}

// Metadata is what the node says of all brokers and topics.
func (n *Node) Metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return Request[*kmsg.MetadataResponse](ctx, n, kmsg.NewPtrMetadataRequest())
}

// anyNode is a node that runs; there must be one.
func (c *Cluster) anyNode() *Node { return c.Nodes[slices.IndexFunc(c.Nodes, (*Node).running)] }

// AwaitInSync returns when every node lists all nodes, and a leader and a full ISR for every partition.
func (c *Cluster) AwaitInSync(ctx context.Context) error {
	return c.awaitPartitions(ctx, "", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 })
}

// awaitPartitions is AwaitInSync with a condition on leaders, and a topic that must exist unless it is "".
func (c *Cluster) awaitPartitions(
	ctx context.Context, topic string, led func(kmsg.MetadataResponseTopicPartition) bool,
) error {
	return c.Await(ctx, func() error {
		for _, n := range c.Nodes {
			m, err := n.Metadata(ctx)
			if err != nil {
				return err
			}
			lacksTopic := topic != "" && partitionsOf(m, topic) == nil
			if len(m.Brokers) != len(c.Nodes) || lacksTopic {
				return fmt.Errorf("node %d lists %d nodes and %d topics", n.ID, len(m.Brokers), len(m.Topics))
			}

			for _, t := range m.Topics {
				if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
					return fmt.Errorf("node %d: %s: %w", n.ID, *t.Topic, err)
				}
				for _, p := range t.Partitions {
					if len(p.ISR) != len(p.Replicas) || !led(p) {
						return fmt.Errorf("node %d: %s-%d has leader %d, replicas %v and ISR %v",
							n.ID, *t.Topic, p.Partition, p.Leader, p.Replicas, p.ISR)
					}
				}
			}
		}
		return nil
	})
}

func partitionsOf(m *kmsg.MetadataResponse, topic string) []kmsg.MetadataResponseTopicPartition {
	for _, t := range m.Topics {
		if *t.Topic == topic {
			return t.Partitions
		}
	}
	return nil
}

// CreateTopic creates a topic with three replicas, of which two must be in sync, and waits until all are. On a
// single node it has one.
func (c *Cluster) CreateTopic(ctx context.Context, name string, partitions int32, settings map[string]string) error {
	replicas := min(Size, len(c.Nodes))
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: int16(replicas),
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(replicas/2 + 1))}}}
	for setting, value := range settings {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: setting, Value: &value})
	}

	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := Request[*kmsg.CreateTopicsResponse](ctx, c.anyNode(), req)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}

	return c.awaitPartitions(ctx, name, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 })
}

// Rebalance waits until all replicas are in sync and hands every partition to its preferred leader.
func (c *Cluster) Rebalance(ctx context.Context) error {
	return c.Await(ctx, func() error {
		if err := c.AwaitInSync(ctx); err != nil {
			return err
		}
		if _, err := Request[*kmsg.ElectLeadersResponse](ctx, c.anyNode(), kmsg.NewPtrElectLeadersRequest()); err != nil {
			return err
		}

		soon, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return c.awaitPartitions(soon, "", func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader == p.Replicas[0]
		})
	})
}

// await repeats find until it names a node that runs.
func (c *Cluster) await(ctx context.Context, role string, find func(ask *Node) (int32, error)) (*Node, error) {
	var id int32
	err := c.Await(ctx, func() (err error) {
		id, err = find(c.anyNode())
		if err == nil && (id < 1 || !c.Nodes[id-1].running()) {
			err = fmt.Errorf("%s is node %d, which does not run", role, id)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.Nodes[id-1], nil
}

// Leader waits for a running leader of the partition.
func (c *Cluster) Leader(ctx context.Context, topic string, partition int32) (*Node, error) {
	return c.await(ctx, fmt.Sprintf("the leader of %s-%d", topic, partition), func(ask *Node) (int32, error) {
		m, err := ask.Metadata(ctx)
		if err != nil {
			return 0, err
		}
		for _, p := range partitionsOf(m, topic) {
			if p.Partition == partition {
				return p.Leader, nil
			}
		}
		return -1, nil
	})
}

// Coordinator waits for a running coordinator of the group.
func (c *Cluster) Coordinator(ctx context.Context, group string) (*Node, error) {
	return c.coordinator(ctx, 0, group)
}

// TxnCoordinator waits for a running coordinator of the transactional id.
func (c *Cluster) TxnCoordinator(ctx context.Context, id string) (*Node, error) {
	return c.coordinator(ctx, 1, id)
}

func (c *Cluster) coordinator(ctx context.Context, keyType int8, key string) (*Node, error) {
	return c.await(ctx, "the coordinator of "+key, func(ask *Node) (int32, error) {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = keyType, []string{key}
		resp, err := Request[*kmsg.FindCoordinatorResponse](ctx, ask, req)
		if err != nil {
			return 0, err
		}
		return resp.Coordinators[0].NodeID, kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
	})
}

// QuorumLeader waits for a running leader of the metadata quorum, and returns it with its term.
func (c *Cluster) QuorumLeader(ctx context.Context) (leader *Node, term int32, err error) {
	leader, err = c.await(ctx, "the quorum's leader", func(ask *Node) (int32, error) {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata",
			Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
		resp, err := Request[*kmsg.DescribeQuorumResponse](ctx, ask, req)
		if err != nil {
			return 0, err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return 0, err
		}

		p := resp.Topics[0].Partitions[0]
		term = p.LeaderEpoch
		return p.LeaderID, kerr.ErrorForCode(p.ErrorCode)
	})
	return leader, term, err
}
