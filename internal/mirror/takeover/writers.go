package takeover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/mirror/journal"
)

// recentMs is how long before the newest record of a partition a producer may have written, and still be named.
const recentMs = 2000

// writers names the partitions that have an open transaction or have grown since the base, after their producers.
func (w *watch) writers(ctx context.Context, now *view) (found []string) {
	var req kmsg.DescribeProducersRequest
	for _, id := range now.partitions {
		switch b := now.bounds[id]; {
		case w.base != nil && w.base.bounds[id].End != b.End:
			found = append(found, id.String()+" is being written")
		case b.Stable != b.End && w.base == nil: // the two are read one after the other
			found = append(found, id.String()+" is not at rest")
		case b.Stable != b.End:
			found = append(found, id.String()+" has an open transaction")
		default:
			continue
		}

		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != id.Topic {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: id.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, id.Index)
	}

	if len(found) == 0 {
		return nil
	}
	return append(w.producers(ctx, &req), found...)
}

// producers names each producer once that is active in the partitions of a request, as far as the source tells.
func (w *watch) producers(ctx context.Context, req *kmsg.DescribeProducersRequest) (found []string) {
	described, err := req.RequestWith(ctx, w.src)
	if err != nil {
		return nil
	}

	topics := map[int64]string{}
	for _, t := range described.Topics {
		for _, part := range t.Partitions {
			var newest int64
			for _, p := range part.ActiveProducers {
				newest = max(newest, p.LastTimestamp)
			}
			for _, p := range part.ActiveProducers {
				if p.CurrentTxnStartOffset >= 0 || p.LastTimestamp >= newest-recentMs {
					topics[p.ProducerID] = min(cmp.Or(topics[p.ProducerID], t.Topic), t.Topic)
				}
			}
		}
	}
	if len(topics) == 0 {
		return nil
	}

	list := kmsg.NewPtrListTransactionsRequest()
	list.ProducerIDFilters = slices.Collect(maps.Keys(topics))
	if listed, err := list.RequestWith(ctx, w.src); err == nil {
		for _, t := range listed.TransactionStates {
			w.names[t.ProducerID] = cmp.Or(w.names[t.ProducerID], writerName(journal.Transaction{ID: t.TransactionalID}))
		}
	}

	for id, topic := range topics {
		found = append(found, cmp.Or(w.names[id], fmt.Sprintf("producer %d", id))+" writes to "+topic)
	}
	slices.Sort(found)
	return found
}

func writerName(t journal.Transaction) string {
	if t.Token != "" {
		return fmt.Sprintf("prepared transactional id %q", t.ID)
	}
	return fmt.Sprintf("transactional id %q", t.ID)
}
