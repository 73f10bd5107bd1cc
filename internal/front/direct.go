package front

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/front/fronttag"
)

// ClientID is what the calls of a node's own client are counted under.
const ClientID = clientID

// directReadBytes is how much a direct read copies at a time. It is still in the processor's cache when it is decoded.
const directReadBytes = 128 << 10

// DirectTopic is a topic of the node in this process, reached without a request. It does only what succeeds. After
// anything else the same batch or read is sent as a request, so errors, waits and retries exist once, in the handlers.
//
// It stands for the logs that the topic had when it was looked up. Once one of those has failed, it takes no later
// batch, so batches that were written in a row cannot be stored with a gap.
type DirectTopic interface {
	// Append validates and writes batches of different partitions, and fills in what became of each. It keeps nothing of
	// their bytes, and leaves them as they were.
	Append(writes []*DirectWrite)
	// Read copies batches from an offset on into a buffer, which it may replace by a larger one. It declines if there
	// are none.
	Read(in DirectRead, buffer *[]byte) (_ kmsg.FetchResponseTopicPartition, ok bool)
	// Bounds returns the log start and the end of a partition. It declines while a transaction is open there.
	Bounds(partition int32) (start, end int64, ok bool)
	ID() [16]byte
}

// DirectWrite is a batch for DirectTopic.Append.
type DirectWrite struct {
	Partition int32
	Batch     batch.View
	IDHeader  string // as fronttag.Conditions has it
	Patient   bool   // its caller waits for it alone and without a deadline, so Append may flush before it returns

	Flushed   <-chan error // gets the outcome of the flush; nil: the batch was declined
	Uncertain bool         // it was declined, but may be stored
	Base      int64
	Drops     []fronttag.Drop
}

// DirectRead asks for the batches of a partition.
type DirectRead struct {
	Partition int32
	From      int64
	BytesMax  int
	Committed bool
}

// direct returns a topic of the own node, or nil if the caller has to send requests.
func (c Caller) direct(ctx context.Context, topic string) DirectTopic {
	if !c.as.Owner || c.c.local == nil || c.c.local.Direct == nil || c.c.ended(ctx) != nil {
		return nil
	}
	return c.c.local.Direct(topic)
}

// tryDirect is writeDirect for a call that waits for its parts at once.
func (a *appending) tryDirect(ctx context.Context, by *producer, parts []*part) {
	if a.writing != nil {
		a.writing.Store(true) // before the look at ctx, so that whoever ends that sees either this or no write at all
		defer a.writing.Store(false)
	}

	if topic := a.direct(ctx, a.topic); topic != nil {
		a.writeDirect(topic, by, parts, len(parts) == 1 && ctx.Done() == nil)
	}
}

// writeDirect numbers open batches that nobody has tried yet and writes them. awaitDirect waits for their flush.
// It reports whether the node has taken all.
func (a *appending) writeDirect(topic DirectTopic, by *producer, parts []*part, patient bool) (all bool) {
	writes := make([]*DirectWrite, len(parts))
	for i, p := range parts {
		a.build(p, by)
		p.open.write = DirectWrite{Partition: p.partition, Batch: p.batch, Patient: patient}
		if p.ids {
			p.open.write.IDHeader = a.idHeader
		}
		writes[i] = &p.open.write
	}

	topic.Append(writes)

	all = true
	for _, p := range parts {
		taken := p.open.write.Flushed != nil
		p.uncertain = taken || p.open.write.Uncertain
		all = all && taken
	}
	return all
}

// awaitDirect waits for the flush of the parts that writeDirect has written. One that is not done afterwards may be
// stored all the same.
func awaitDirect(ctx context.Context, parts []*part) {
	for _, p := range parts {
		w := &p.open.write
		if w.Flushed == nil {
			continue
		}

		select {
		case err := <-w.Flushed:
			if err == nil {
				p.stored(w.Base, w.Drops)
			}
		case <-ctx.Done():
		}
		w.Flushed = nil
	}
}

// offsetAt is listOffsets for Earliest or Latest of one partition.
func (c Caller) offsetAt(ctx context.Context, to *route, addr string, at Position, uncommitted bool) (int64, *Error) {
	if topic := c.direct(ctx, to.Name); topic != nil && topic.ID() == to.ID {
		start, end, ok := topic.Bounds(at.Partition)
		if ok && at.Offset == Earliest {
			return start, nil
		} else if ok {
			return end, nil
		}
	}

	found, err := c.listOffsets(ctx, addr, to.Name, []int32{at.Partition}, at.Offset, uncommitted)
	if err != nil {
		return 0, err
	}
	return found[0], nil
}

// fetchDirect is fetch for a scan of the own node. With false it has read nothing.
func (r *reading) fetchDirect(ctx context.Context, to *route, addr string) (_ *Error, ok bool) {
	topic := r.direct(ctx, to.Name)
	if topic == nil || topic.ID() != to.ID || !r.o.Whole {
		return nil, false
	}

	memory := bufferedFetch{own: r.to.Buffer}
	defer memory.release()
	next := r.page.Next
	in := DirectRead{next.Partition, next.Offset, min(r.room, directReadBytes), !r.o.Uncommitted}
	found, ok := topic.Read(in, memory.take())
	if !ok {
		return nil, false
	}
	return r.accept(ctx, to, addr, &found), true
}
