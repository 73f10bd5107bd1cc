package front

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

// Offsets to read from that the leader resolves.
const (
	Earliest = -2
	Latest   = -1
)

const (
	pageBytesDefault = 1 << 20
	// fetchWaitMax bounds one Fetch, so that a leader that is cut off is noticed.
	fetchWaitMax = 5 * time.Second
)

// ReadOptions are the options of Read.
type ReadOptions struct {
	MaxBytes    int           // of the records after decompression; 0: 1 MiB
	MaxRecords  int           // 0: any number
	Wait        time.Duration // for the first record
	Uncommitted bool
	TopicID     [16]byte // if set, a topic with another id is ErrRecreated
	Probe       bool     // only the position of the first record is wanted, so a node charges no quota
	MemoryMax   int      // if above 0, the page ends before its Memory passes this; the first record may be larger
	Whole       bool     // MaxBytes bounds only the response, and the page has all its records, whatever they take
	OneFetch    bool     // a page may end early without a record, behind the offsets that one fetch has passed
}

// Page is records in order, and where to go on.
type Page struct {
	Records []Stored
	Next    Position // behind the records, and behind the markers, holes and aborted records that were passed
	End     int64    // the last stable offset, or with Uncommitted the high watermark
	TopicID [16]byte
	Bytes   int // of the records, as MaxBytes counts them
	Memory  int // an estimate of what the records take

	Discarded int64 // how many of the passed offsets have lost their records to a repair
	Stopped   bool  // a Borrower has ended it
	HeldBack  bool  // an open transaction keeps the reader from some offsets at or above Next
}

// reading is one Read.
type reading struct {
	Caller
	decoder
	earliest bool
}

// Read returns copies of the records from a position on: at least one, unless there is none within o.Wait.
func (c Caller) Read(ctx context.Context, from Position, o ReadOptions) (Page, error) {
	return c.Lend(ctx, from, o, Borrower{})
}

// Lend is Read, but the records go to a borrower and not into the page.
func (c Caller) Lend(ctx context.Context, from Position, o ReadOptions, to Borrower) (Page, error) {
	if from.Offset < Earliest || o.MaxBytes < 0 || o.Wait < 0 {
		return Page{Next: from}, errorf(ErrInvalid, "offset %d, MaxBytes %d or Wait %v is negative", from.Offset,
			o.MaxBytes, o.Wait)
	}

	r := reading{Caller: c, earliest: from.Offset == Earliest, decoder: decoder{o: o, to: to, page: Page{Next: from},
		room: min(cmp.Or(o.MaxBytes, pageBytesDefault), math.MaxInt32)}}
	began := c.c.clk.Mono()
	left := func() time.Duration { return o.Wait - (c.c.clk.Mono() - began) }

	for {
		before := r.page.Next.Offset
		err := c.c.retry(ctx, func() *Error {
			err := c.withRoute(ctx, from.Topic, func(to *route) *Error { return r.fetch(ctx, to, left()) })
			if err.is(ErrStorage) {
				err.retriable = false // damage stays until it is repaired
			}
			return err
		})
		if err != nil {
			return Page{Next: from}, err
		}

		// A read that only passes markers, holes or aborted records goes on after its wait is over, as records may follow.
		passing := r.page.Next.Offset > before && r.page.Next.Offset < r.page.End
		if r.offered > 0 {
			return r.page, nil
		}
		if o.OneFetch || !passing && left() < time.Millisecond {
			return r.page, nil
		}
	}
}

// End returns where a partition ends now, and describes its topic. Unlike the End of a page it is behind every
// acknowledged record, also just after an election and behind an open transaction.
func (c Caller) End(ctx context.Context, at Position) (end int64, t Topic, _ error) {
	err := c.c.retry(ctx, func() *Error {
		to, err := c.freshRoute(ctx, at.Topic) // a cached id may be that of an earlier topic
		if err != nil {
			return err
		}
		addr, err := to.leader(at.Partition)
		if err != nil {
			return err
		}

		end, err = c.offsetAt(ctx, to, addr, Position{to.Name, at.Partition, Latest}, true)
		if err == nil {
			t = to.Topic
		}
		return err
	})
	return end, t, err.orNil()
}

// fetch makes one attempt.
func (r *reading) fetch(ctx context.Context, to *route, wait time.Duration) *Error {
	next := &r.page.Next
	if r.o.TopicID != [16]byte{} && r.o.TopicID != to.ID {
		return errorf(ErrRecreated, "offsets of the earlier topic %q mean nothing in this one", to.Name)
	}

	addr, err := to.leader(next.Partition)
	if err != nil {
		return err
	}
	if next.Offset < 0 {
		found, err := r.offsetAt(ctx, to, addr, *next, r.o.Uncommitted)
		if err != nil {
			return err
		}
		next.Offset = found
	}

	if err, ok := r.fetchDirect(ctx, to, addr); ok {
		return err
	}

	wait = min(max(wait, 0), fetchWaitMax)
	req := &bufferedFetch{FetchRequest: r.request(to, wait), own: r.to.Buffer}
	defer req.release()
	got, err := r.send(ctx, addr, req, wait)
	if err != nil {
		return err
	}

	resp := got.(*kmsg.FetchResponse)
	if resp.ThrottleMillis > 0 && resp.ErrorCode == 0 && len(resp.Topics) == 0 {
		return withheld()
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return cmp.Or(partitionError(resp.ErrorCode, nil, to.Name), malformed("the partition"))
	}
	return r.accept(ctx, to, addr, &resp.Topics[0].Partitions[0])
}

// accept fills the page from the response of the leader at addr.
func (r *reading) accept(ctx context.Context, to *route, addr string, p *kmsg.FetchResponseTopicPartition) *Error {
	if err := partitionError(p.ErrorCode, r.explain(p.ErrorCode), to.Name); err.is(ErrOutOfRange) {
		return r.outOfRange(ctx, addr)
	} else if err != nil {
		return err
	}

	r.o.TopicID, r.page.TopicID = to.ID, to.ID
	r.page.End = p.LastStableOffset
	if r.o.Uncommitted {
		r.page.End = p.HighWatermark
	}

	if r.o.MemoryMax > 0 || r.o.Probe {
		r.c.decoding <- struct{}{}
		defer func() { <-r.c.decoding }()
	}
	if err := r.take(p, &to.Dedup); err != nil && r.offered == 0 {
		return unreadable(to.Name, err)
	}
	r.page.HeldBack = max(r.page.End, r.page.Next.Offset) < p.HighWatermark
	return nil
}

// explain returns the message for a code of a Fetch whose usual text would mislead, or nil.
func (r *reading) explain(code int16) *string {
	var why string
	switch code {
	case fronttag.Downloading:
		why = "is still being downloaded from the bucket"
	case fronttag.BucketDown:
		why = "is in a bucket that the broker cannot reach; see sekali tier status"
	case kerr.KafkaStorageError.Code:
		why = "is damaged, missing or offline (KAFKA_STORAGE_ERROR); the broker's log names the file or object"
	default:
		return nil
	}
	return new(fmt.Sprintf("offset %d of partition %d %s", r.page.Next.Offset, r.page.Next.Partition, why))
}

func (r *reading) request(to *route, wait time.Duration) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset = r.page.Next.Partition, r.page.Next.Offset
	p.PartitionMaxBytes = int32(r.room)
	if r.o.Probe {
		p.PartitionMaxBytes = 0 // the first batch comes all the same
	}

	req := kmsg.NewPtrFetchRequest()
	req.Version = 13
	req.ReplicaID, req.SessionEpoch = -1, -1
	req.IsolationLevel = isolation(r.o.Uncommitted)
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes, req.MaxBytes = 1, int32(r.room)
	req.Topics = []kmsg.FetchRequestTopic{{TopicID: to.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func (r *reading) outOfRange(ctx context.Context, addr string) *Error {
	at := r.page.Next
	found, err := r.bounds(ctx, addr, at.Topic, []int32{at.Partition})
	if err != nil {
		return err
	}

	b := found[0]
	err = errorf(ErrOutOfRange, "partition %d of topic %q can be read from offsets %d to %d, not %d", at.Partition,
		at.Topic, b.Start, b.End, at.Offset)
	err.Start, err.End = b.Start, b.End
	if r.earliest && at.Offset < b.Start { // retention came between
		r.page.Next.Offset = Earliest
		err.retriable = true
	}
	return err
}
