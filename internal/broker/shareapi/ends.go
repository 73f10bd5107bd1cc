package shareapi

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/share"
	"sekali/internal/share/serve"
	"sekali/internal/storage/store"
)

// endsWait is how long a request waits for the high watermarks of other nodes.
const endsWait = 2 * time.Second

// end is a partition's high watermark, and the leader epoch under which it was read.
type end struct {
	high  int64
	epoch int32
}

func byName(tp share.TP) store.TP { return store.TP{Topic: tp.Topic, Partition: tp.Partition} }

// ends asks the leaders of partitions. It leaves out those whose leader does not respond.
func (s *Handlers) ends(ctx context.Context, parts []share.Progress) map[store.TP]end {
	const version, latest = 7, -1
	found, elsewhere := map[store.TP]end{}, map[int32][]kmsg.ListOffsetsRequestTopic{}
	for _, p := range parts {
		if led, code := s.lead(serve.Key{Topic: p.ID, Partition: p.Partition}); code == 0 && led.Settled {
			found[byName(p.TP)] = end{led.Log.Offsets().High, led.Epoch}
		} else if node := s.leaderOf(p.TP); node != cluster.NoNode {
			elsewhere[node] = append(elsewhere[node], kmsg.ListOffsetsRequestTopic{Topic: p.Topic,
				Partitions: []kmsg.ListOffsetsRequestTopicPartition{
					{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: latest}}})
		}
	}

	// The other leaders are asked at the same time. Each goroutine sends once, an empty list after a failure.
	responses := make(chan []kmsg.ListOffsetsResponseTopic)
	for node, topics := range elsewhere {
		go func() {
			resp, err := s.host.RequestAt(ctx, node, &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1, Topics: topics})
			if err != nil {
				resp = &kmsg.ListOffsetsResponse{}
			}
			responses <- resp.(*kmsg.ListOffsetsResponse).Topics
		}()
	}

	for range elsewhere {
		for _, t := range <-responses {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					found[store.TP{Topic: t.Topic, Partition: p.Partition}] = end{p.Offset, p.LeaderEpoch}
				}
			}
		}
	}
	return found
}

// leaderOf returns the node that a cluster's view names for a partition.
func (s *Handlers) leaderOf(tp share.TP) int32 {
	if v := s.node.Topology.View(); v != nil {
		if p := v.Partition(cluster.TP{Topic: tp.ID, Partition: tp.Partition}); p != nil {
			return p.Leader
		}
	}
	return cluster.NoNode
}
