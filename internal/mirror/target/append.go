package target

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/front/fronttag"
)

// appendBytesMax is the size at which a call is divided into several requests, between partitions.
const appendBytesMax = 16 << 20

// Append is batches for one partition.
type Append struct {
	Partition
	End     int64  // where the log must end
	Batches []byte // at the source's offsets, without a gap from End on; not modified
	IDFloor int64  // the source remembers no message id below this offset; 0: not known
}

// Result is where a log ends. If Err is nil or ErrMoved, all below End is flushed and replicated.
type Result struct {
	End int64
	Err error
}

// Append stores batches. After an error some of the first ones may be stored, and the repeat then gets ErrMoved.
func (w *Writer) Append(ctx context.Context, in []Append) []Result {
	ps, out := make([]Partition, len(in)), make([]Result, len(in))
	for i := range in {
		ps[i] = in[i].Partition
		out[i].End = in[i].End
	}

	errs := w.c.toLeaders(ctx, ps, func(s *share) error {
		// Each request takes as many partitions as fit into appendBytesMax, and at least one.
		for items := s.items; len(items) > 0; {
			n, size := 1, len(in[items[0]].Batches)
			for ; n < len(items) && size+len(in[items[n]].Batches) <= appendBytesMax; n++ {
				size += len(in[items[n]].Batches)
			}
			if err := w.produce(ctx, s, items[:n], in, out); err != nil {
				return err
			}
			items = items[n:]
		}
		return nil
	})

	for i, err := range errs {
		out[i].Err = err
	}
	return out
}

func (w *Writer) produce(ctx context.Context, s *share, items []int, in []Append, out []Result) error {
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: timeoutMs}
	for _, i := range items {
		a := &in[i]
		p := kmsg.ProduceRequestTopicPartition{Partition: a.Partition.Partition, Records: a.Batches}
		fronttag.Mirrored{End: a.End, IDFloor: a.IDFloor, Owner: w.owner}.Attach(&p.UnknownTags)
		if w.Takeover {
			fronttag.AttachTakeover(&p.UnknownTags, "")
		}
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: a.Topic, TopicID: s.ids[a.Topic],
			Partitions: []kmsg.ProduceRequestTopicPartition{p}})
	}

	resp, err := req.RequestWith(ctx, s.leader)
	if err != nil {
		return err
	}

	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			s.settle(s.name(t.Topic, t.TopicID), p.Partition, func(i int) (err error) {
				out[i].End, err = in[i].outcome(&p)
				return err
			})
		}
	}
	return nil
}

// outcome turns a partition's response into a Result. The target answers every empty append with Moved, which is a
// success if the log ends where it was expected to.
func (a *Append) outcome(p *kmsg.ProduceResponseTopicPartition) (end int64, err error) {
	switch o := fronttag.OutcomeOf(&p.UnknownTags); {
	case o.Verdict == fronttag.Moved && o.Offset == a.End && len(a.Batches) == 0:
		return a.End, nil
	case o.Verdict == fronttag.Moved:
		return o.Offset, ErrMoved
	case o.Verdict == fronttag.IDsFull:
		return a.End, ErrIDsFull
	case o.Verdict == fronttag.DiskFull:
		return a.End, ErrDiskFull
	case p.ErrorCode != 0:
		return a.End, needs("ClusterAction", errorOf(p.ErrorCode, p.ErrorMessage))
	}

	for v, rest, cut := batch.Next(a.Batches); cut == nil; v, rest, cut = batch.Next(rest) {
		end = v.LastOffset() + 1
	}
	return end, nil
}

// Ends returns the ends of logs that w owns. Neither a client nor an older generation can move them any more.
func (w *Writer) Ends(ctx context.Context, ps []Partition) []Result {
	in := make([]Append, len(ps))
	for i, p := range ps {
		in[i].Partition = p
	}

	// An empty append stores nothing, and its response has the end once that is committed.
	out := w.Append(ctx, in)
	for i := range out {
		if errors.Is(out[i].Err, ErrMoved) {
			out[i].Err = nil
		}
	}
	return out
}

// Trim raises log starts, at most to the ends of the logs.
func (w *Writer) Trim(ctx context.Context, to []Position) []error {
	ps := partitionsOf(to)
	return w.c.toLeaders(ctx, ps, func(s *share) error {
		req := &kmsg.DeleteRecordsRequest{TimeoutMillis: timeoutMs}
		for _, i := range s.items {
			offset := max(to[i].Offset, 0) // -1 would delete everything
			req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: ps[i].Topic,
				Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: ps[i].Partition, Offset: offset}}})
		}

		resp, err := w.send(ctx, s.leader, req)
		if err != nil {
			return err
		}

		for _, t := range resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				s.settle(t.Topic, p.Partition, func(int) error { return needs("Delete on the topic", errorOf(p.ErrorCode, nil)) })
			}
		}
		return nil
	})
}
