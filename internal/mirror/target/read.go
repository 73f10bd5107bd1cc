package target

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

// The timestamps with which ListOffsets asks for the ends of a log.
const (
	latest   = -1
	earliest = -2
)

// pagesBytesMax bounds one response, apart from a larger first batch.
const pagesBytesMax = 32 << 20

// Bounds are a partition's log start and high watermark.
type Bounds struct {
	Start, End int64
	Err        error
}

// Bounds returns what consumers can see. An append may be under way beyond it; Writer.Ends waits for those.
func (c *Client) Bounds(ctx context.Context, ps []Partition) []Bounds {
	starts, failed := c.listOffsets(ctx, ps, earliest)
	ends, errs := c.listOffsets(ctx, ps, latest)

	out := make([]Bounds, len(ps))
	for i := range out {
		out[i] = Bounds{starts[i], ends[i], cmp.Or(failed[i], errs[i])}
	}
	return out
}

func (c *Client) listOffsets(ctx context.Context, ps []Partition, timestamp int64) ([]int64, []error) {
	offsets := make([]int64, len(ps))
	return offsets, c.toLeaders(ctx, ps, func(s *share) error {
		req := kmsg.NewPtrListOffsetsRequest()
		for _, i := range s.items {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: ps[i].Topic,
				Partitions: []kmsg.ListOffsetsRequestTopicPartition{
					{Partition: ps[i].Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}}})
		}

		resp, err := req.RequestWith(ctx, s.leader)
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				s.settle(t.Topic, p.Partition, func(i int) error {
					offsets[i] = p.Offset
					return errorOf(p.ErrorCode, nil)
				})
			}
		}
		return nil
	})
}

// Page is whole batches, from the one that holds the requested offset, with the bounds of their log. It is empty only
// at the high watermark or above it.
type Page struct {
	Batches    []byte
	Start, End int64
}

// Read returns about maxBytes of a partition, with open and aborted transactions.
func (c *Client) Read(ctx context.Context, p Partition, offset int64, maxBytes int32) (Page, error) {
	pages, errs := c.fetch(ctx, []Position{{p, offset}}, maxBytes)
	if errs[0] == nil && len(pages[0].Batches) == 0 && offset < pages[0].End {
		return pages[0], errIncomplete
	}
	return pages[0], errs[0]
}

// ReadAll is Read for many partitions. A first batch above maxBytes costs a request of its own.
func (c *Client) ReadAll(ctx context.Context, at []Position, maxBytes int32) ([]Page, []error) {
	pages, errs := c.fetch(ctx, at, maxBytes)
	for i, page := range pages {
		if errs[i] == nil && len(page.Batches) == 0 && at[i].Offset < page.End {
			pages[i], errs[i] = c.Read(ctx, at[i].Partition, at[i].Offset, maxBytes)
		}
	}
	return pages, errs
}

func (c *Client) fetch(ctx context.Context, at []Position, maxBytes int32) ([]Page, []error) {
	ps, pages := partitionsOf(at), make([]Page, len(at))
	return pages, c.toLeaders(ctx, ps, func(s *share) error {
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.SessionEpoch = -1, -1
		req.MaxBytes = max(maxBytes, pagesBytesMax)
		for _, i := range s.items {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset = ps[i].Partition, at[i].Offset
			p.PartitionMaxBytes = max(maxBytes, 1)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: ps[i].Topic, TopicID: s.ids[ps[i].Topic],
				Partitions: []kmsg.FetchRequestTopicPartition{p}})
		}

		resp, err := req.RequestWith(ctx, s.leader)
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				s.settle(s.name(t.Topic, t.TopicID), p.Partition, func(i int) error {
					pages[i] = Page{wholeBatches(p.RecordBatches), p.LogStartOffset, p.HighWatermark}
					return needs("Read on a topic, and ClusterAction for the journal", errorOf(p.ErrorCode, nil))
				})
			}
		}
		return errorOf(resp.ErrorCode, nil)
	})
}

// wholeBatches drops a last batch that the response has cut short.
func wholeBatches(raw []byte) []byte {
	n := 0
	for v, rest, err := batch.Next(raw); err == nil; v, rest, err = batch.Next(rest) {
		n += len(v)
	}
	return raw[:n]
}

// Transaction is a transaction that is open in a partition.
type Transaction struct {
	ProducerID       int64
	Epoch            int16
	CoordinatorEpoch int32
	First            int64 // offset
}

// OpenTransactions returns what is open at the end of each log, by first offset. It is final after Writer.Ends.
func (c *Client) OpenTransactions(ctx context.Context, ps []Partition) ([][]Transaction, []error) {
	open := make([][]Transaction, len(ps))
	return open, c.describeProducers(ctx, ps, func(i int, all []producer) { open[i] = openOf(all) })
}

// HaveProducers reports for each log whether it remembers a producer id.
func (c *Client) HaveProducers(ctx context.Context, ps []Partition) ([]bool, []error) {
	have := make([]bool, len(ps))
	return have, c.describeProducers(ctx, ps, func(i int, all []producer) { have[i] = len(all) > 0 })
}

type producer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

func (c *Client) describeProducers(ctx context.Context, ps []Partition, found func(i int, all []producer)) []error {
	return c.toLeaders(ctx, ps, func(s *share) error {
		req := kmsg.NewPtrDescribeProducersRequest()
		place := map[string]int{}
		for _, i := range s.items {
			if _, ok := place[ps[i].Topic]; !ok {
				place[ps[i].Topic] = len(req.Topics)
				req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: ps[i].Topic})
			}
			t := &req.Topics[place[ps[i].Topic]]
			t.Partitions = append(t.Partitions, ps[i].Partition)
		}

		resp, err := req.RequestWith(ctx, s.leader)
		if err != nil {
			return err
		}

		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				s.settle(t.Topic, p.Partition, func(i int) error {
					found(i, p.ActiveProducers)
					return needs("Read on the topic", errorOf(p.ErrorCode, p.ErrorMessage))
				})
			}
		}
		return nil
	})
}

func openOf(producers []producer) (open []Transaction) {
	for _, p := range producers {
		if p.CurrentTxnStartOffset >= 0 {
			open = append(open, Transaction{p.ProducerID, int16(p.ProducerEpoch), p.CoordinatorEpoch, p.CurrentTxnStartOffset})
		}
	}
	slices.SortFunc(open, func(a, b Transaction) int { return cmp.Compare(a.First, b.First) })
	return open
}
