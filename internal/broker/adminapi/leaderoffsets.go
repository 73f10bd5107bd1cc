package adminapi

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

// leaderOffsets returns, by partition, what the leaders of a topic respond to ListOffsets with a timestamp. It fails
// unless all respond.
func (s *Handlers) leaderOffsets(ctx context.Context, t *store.Topic, timestamp int64) ([]int64, error) {
	byLeader := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for p := range int32(len(t.Partitions)) {
		leader := s.leaderOf(t, p)
		if leader == cluster.NoNode {
			return nil, fmt.Errorf("partition %d has no leader", p)
		}
		byLeader[leader] = append(byLeader[leader],
			kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: timestamp})
	}

	offsets := make([]int64, len(t.Partitions))
	for leader, asked := range byLeader {
		got, err := s.askNode(ctx, leader, &kmsg.ListOffsetsRequest{Version: timestampSince[earliestLocal], ReplicaID: -1,
			Topics: []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: asked}}})
		if err != nil {
			return nil, fmt.Errorf("node %d: %w", leader, err)
		}

		topics := got.(*kmsg.ListOffsetsResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != len(asked) {
			return nil, fmt.Errorf("node %d has left out partitions", leader)
		}
		for i, p := range topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			offsets[asked[i].Partition] = p.Offset
		}
	}
	return offsets, nil
}

func (s *Handlers) leaderOf(t *store.Topic, partition int32) int32 {
	view := s.core.View()
	if view == nil {
		return s.nodeID
	}
	if p := view.Partition(cluster.TP{Topic: t.ID, Partition: partition}); p != nil {
		return p.Leader
	}
	return cluster.NoNode
}
