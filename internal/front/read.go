package front

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/fronttag"
)

// Offsets to read from that the leader resolves.
const (
	Earliest = -2
	Latest   = -1
)

const (
	pageBytesDefault = 1 << 20
	// recordCost is what a record counts beyond its bytes, so that a page of empty records is bounded too.
	recordCost = 8
	// recordMemory and headerMemory are what a Stored and a Header take beyond that.
	recordMemory, headerMemory = 176, 40
	// fetchWaitMax bounds one Fetch, so that a leader that is cut off is noticed.
	fetchWaitMax = 5 * time.Second
	// checksumFrom is where the bytes begin that a batch's checksum covers.
	checksumFrom = 21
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
}

// reading is one Read.
type reading struct {
	Caller
	o        ReadOptions
	earliest bool
	page     Page
	room     int
}

// Read returns copies of the records from a position on: at least one, unless there is none within o.Wait.
func (c Caller) Read(ctx context.Context, from Position, o ReadOptions) (Page, error) {
	if from.Offset < Earliest || o.MaxBytes < 0 || o.Wait < 0 {
		return Page{Next: from}, errorf(ErrInvalid, "offset %d, MaxBytes %d or Wait %v is negative", from.Offset,
			o.MaxBytes, o.Wait)
	}
	r := reading{Caller: c, o: o, earliest: from.Offset == Earliest, page: Page{Next: from},
		room: min(cmp.Or(o.MaxBytes, pageBytesDefault), math.MaxInt32)}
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
		passing := r.page.Next.Offset > before && r.page.Next.Offset < r.page.End
		if len(r.page.Records) > 0 || !passing && left() < time.Millisecond {
			return r.page, nil
		}
	}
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
		found, err := r.listOffsets(ctx, addr, to.Name, []int32{next.Partition}, next.Offset, r.o.Uncommitted)
		if err != nil {
			return err
		}
		next.Offset = found[0]
	}
	wait = min(max(wait, 0), fetchWaitMax)
	got, err := r.send(ctx, addr, r.request(to, wait), wait)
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
	r.o.TopicID, r.page.TopicID, r.page.End = to.ID, to.ID, p.LastStableOffset
	if r.o.Uncommitted {
		r.page.End = p.HighWatermark
	}
	if r.o.MemoryMax > 0 || r.o.Probe {
		r.c.decoding <- struct{}{}
		defer func() { <-r.c.decoding }()
	}
	if err := r.take(p, &to.Dedup); err != nil && len(r.page.Records) == 0 {
		return unreadable(to.Name, err)
	}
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
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.page.Next.Partition, r.page.Next.Offset, int32(r.room)
	if r.o.Probe {
		p.PartitionMaxBytes = 0 // the first batch comes all the same
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.SessionEpoch, req.IsolationLevel = 13, -1, -1, isolation(r.o.Uncommitted)
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, int32(r.room)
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
		r.page.Next.Offset, err.retriable = Earliest, true
	}
	return err
}

var (
	errPageFull = errors.New("the page is full")
	errChecksum = errors.New("wrong checksum")
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

// take moves the page over the batches of a response.
func (r *reading) take(p *kmsg.FetchResponseTopicPartition, dedup *Dedup) error {
	coming, aborting := p.AbortedTransactions, map[int64]bool{}
	slices.SortFunc(coming, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	for rest, first := p.RecordBatches, true; len(rest) > 0; first = false {
		var v batch.View
		var err error
		if v, rest, err = batch.Next(rest); err != nil && first {
			return err
		} else if err != nil {
			return nil // the last batch may be cut
		}
		if crc32.Checksum(v[checksumFrom:], castagnoli) != v.CRC() {
			return errChecksum
		}
		for ; len(coming) > 0 && coming[0].FirstOffset <= v.LastOffset(); coming = coming[1:] {
			aborting[coming[0].ProducerID] = true
		}
		switch pid, _ := v.Producer(); {
		case v.GivenUp():
			r.page.Discarded += max(v.LastOffset()+1-max(v.BaseOffset(), r.page.Next.Offset), 0)
		case v.Attrs().Control():
			if m, err := batch.ParseMarker(v); err == nil && !m.Commit {
				delete(aborting, pid)
			}
		case v.Count() > 0 && (!v.Attrs().Transactional() || !aborting[pid]):
			if err := v.Records(func(rec batch.Record) error { return r.keep(v, &rec, dedup) }); err != nil {
				return err // also errPageFull, which the caller ignores as it has records
			}
		}
		r.page.Next.Offset = max(r.page.Next.Offset, v.LastOffset()+1)
	}
	return nil
}

// keep copies a record into the page.
func (r *reading) keep(v batch.View, rec *batch.Record, dedup *Dedup) error {
	at := r.page.Next
	if at.Offset = v.BaseOffset() + int64(rec.OffsetDelta); at.Offset < r.page.Next.Offset {
		return nil
	}
	if r.o.MaxRecords > 0 && len(r.page.Records) == r.o.MaxRecords {
		return errPageFull
	}
	size := recordCost + len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		size += recordCost + len(h.Key) + len(h.Value)
	}
	memory := r.page.Memory + size + recordMemory + headerMemory*len(rec.Headers)
	if (size > r.room || r.o.MemoryMax > 0 && memory > r.o.MemoryMax) && len(r.page.Records) > 0 {
		return errPageFull
	}
	if r.page.Bytes, r.page.Memory = r.page.Bytes+size, memory; r.o.Probe {
		rec = &batch.Record{}
	}
	s := Stored{At: at, Bytes: size, Record: Record{Key: bytes.Clone(rec.Key), Value: bytes.Clone(rec.Value)}}
	if ms := v.Time(*rec); ms >= 0 {
		s.Time = time.UnixMilli(ms)
	}
	for _, h := range rec.Headers {
		if dedup.WindowMs > 0 && h.Key == dedup.Header && s.ID == "" && len(h.Value) > 0 {
			s.ID = string(h.Value)
		} else {
			s.Headers = append(slices.Grow(s.Headers, len(rec.Headers)-len(s.Headers)), Header{h.Key, bytes.Clone(h.Value)})
		}
	}
	r.page.Records, r.page.Next.Offset, r.room = append(r.page.Records, s), at.Offset+1, r.room-size
	return nil
}
