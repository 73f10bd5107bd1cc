package adminapi

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/topology"
	"sekali/internal/cluster"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
)

// deleteRecordsWaitMax bounds the wait of DeleteRecords, whatever timeout it asks for.
const deleteRecordsWaitMax = 30 * time.Second

// awaitStarts holds a DeleteRecords response back until every in-sync replica has stored the new log starts.
func (s *Handlers) awaitStarts(resp *kmsg.DeleteRecordsResponse, timeoutMs int32) {
	type result struct {
		out *kmsg.DeleteRecordsResponseTopicPartition
		err error
	}
	total := 0
	for _, t := range resp.Topics {
		total += len(t.Partitions)
	}

	// Each partition reports once, and the channel has room for all, so no callback blocks after a timeout.
	results, open := make(chan result, total), map[*kmsg.DeleteRecordsResponseTopicPartition]bool{}
	for _, t := range resp.Topics {
		topic := s.store.Catalog().ByName[t.Topic]
		for i := range t.Partitions {
			out := &t.Partitions[i]
			if out.ErrorCode != 0 || topic == nil {
				continue
			}
			open[out] = true
			if epoch, ok := s.startEpoch(topic, out); ok {
				s.core.Replicas().AfterStart(cluster.TP{Topic: topic.ID, Partition: out.Partition}, epoch, out.LowWatermark,
					func(err error) { results <- result{out, err} })
			} else {
				results <- result{out, plog.ErrDeposed}
			}
		}
	}

	late := make(chan struct{})
	wait := min(max(time.Duration(timeoutMs)*time.Millisecond, topology.CatchUpPatient), deleteRecordsWaitMax)
	defer s.clk.AfterFunc(wait, func() { close(late) }).Stop()
	for len(open) > 0 {
		select {
		case r := <-results:
			delete(open, r.out)
			if r.err != nil {
				r.out.ErrorCode, r.out.LowWatermark = kerr.NotLeaderForPartition.Code, -1
			}
			continue
		case <-late:
		case <-s.stopped:
		}

		// The time is up or the server stops: the partitions that have not reported time out.
		for out := range open {
			out.ErrorCode, out.LowWatermark = kerr.RequestTimedOut.Code, -1
		}
		return
	}
}

// startEpoch returns the epoch under which this node leads a partition whose log has the start that out reports.
func (s *Handlers) startEpoch(t *store.Topic, out *kmsg.DeleteRecordsResponseTopicPartition) (int32, bool) {
	l, no := s.core.Led(t, out.Partition)
	if no != nil || l.Log.Offsets().Start < out.LowWatermark {
		return 0, false
	}
	return l.Epoch, true
}
