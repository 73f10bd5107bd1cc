package front

import (
	"cmp"
	"errors"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
)

const (
	// recordCost is what a record counts beyond its bytes, so that a page of empty records is bounded too.
	recordCost = 8
	// recordMemory and headerMemory are what a Stored and a Header take beyond that.
	recordMemory, headerMemory = 176, 40
	// checksumFrom is where the bytes begin that a batch's checksum covers.
	checksumFrom = 21
	// pooledBytesMax is the largest buffer that is kept for another response.
	pooledBytesMax = 2 * feedBytes
)

// Lent is a record that still lies in its response. It is valid only while it is passed to a Borrower.
type Lent struct {
	*batch.Record // for its key and value
	ID            []byte
	Headers       []batch.Header // without that of the ID
	Offset        int64
	Time          time.Time
	More          int // an estimate of the records that the page still gets, this one included; 0 with Whole
}

// Borrower takes the records of a page.
type Borrower struct {
	// Take returns false to end the page before its record.
	Take func(*Lent) bool
	// Batch, in place of Take, gets each batch whole, also those of markers and of aborted records.
	Batch func(batch.View)
	// Until, with Take, ends the page before that offset.
	Until int64
	// Buffer, if set, holds the responses. Code that may keep a record too long needs its own, since a pooled one
	// would show it other callers' records.
	Buffer *[]byte
}

// Clone copies bytes, and keeps nil and empty apart. It is faster than bytes.Clone, which appends.
func Clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	out := make([]byte, len(b))
	copy(out, b)
	return out
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// bufferedFetch is a Fetch whose response is read into reused memory, and is valid until release.
type bufferedFetch struct {
	*kmsg.FetchRequest
	own, pooled *[]byte
}

// take returns the memory for the response.
func (f *bufferedFetch) take() *[]byte {
	if f.own != nil {
		return f.own
	}
	f.pooled = buffers.Get().(*[]byte)
	return f.pooled
}

// buffer is called when the response arrives, so that a Fetch that waits holds no memory.
func (f *bufferedFetch) buffer(n int) []byte {
	b := f.take()
	if cap(*b) < n {
		*b = make([]byte, n+n/8) // the next response may be slightly larger
	}
	return (*b)[:n]
}

func (f *bufferedFetch) release() {
	if f.pooled != nil && cap(*f.pooled) <= pooledBytesMax {
		buffers.Put(f.pooled)
	}
}

var (
	errPageFull = errors.New("the page is full")
	errChecksum = errors.New("wrong checksum")
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
)

// decoder turns batches into a page.
type decoder struct {
	o    ReadOptions
	to   Borrower // without Take, the page gets copies
	page Page
	room int

	offered int // records that the borrower has seen
	left    int // records in the response that it has not
	cursor  batch.Cursor
	lent    Lent
	ms      int64 // of lent.Time, unless that is zero

	withoutID []batch.Header // reused for lent.Headers

	// goesOn, if set, follows each record. It may move page.Next ahead, and ends the batch with false.
	goesOn func() bool
}

// take moves the page over the batches of a response.
func (d *decoder) take(p *kmsg.FetchResponseTopicPartition, dedup *Dedup) error {
	coming, aborting := p.AbortedTransactions, map[int64]bool{}
	slices.SortFunc(coming, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	if !d.o.Whole {
		d.left = countRecords(p.RecordBatches)
	}

	defer d.cursor.Close()
	next := &d.page.Next.Offset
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

		// An aborted transaction covers its producer's transactional batches from its first offset to its abort marker.
		for ; len(coming) > 0 && coming[0].FirstOffset <= v.LastOffset(); coming = coming[1:] {
			aborting[coming[0].ProducerID] = true
		}
		switch pid, _ := v.Producer(); {
		case d.to.Batch != nil:
			d.to.Batch(v)
			d.offered++
		case v.GivenUp():
			d.page.Discarded += max(v.LastOffset()+1-max(v.BaseOffset(), *next), 0)
		case v.Attrs().Control():
			if m, err := batch.ParseMarker(v); err == nil && !m.Commit {
				delete(aborting, pid)
			}
		case v.Count() > 0 && (!v.Attrs().Transactional() || !aborting[pid]):
			if err := d.takeBatch(v, dedup); err != nil {
				return err // also errPageFull, which the caller ignores as records were offered
			}
		}

		*next = max(*next, v.LastOffset()+1)
	}
	return nil
}

func countRecords(batches []byte) (n int) {
	for v, rest, err := batch.Next(batches); err == nil; v, rest, err = batch.Next(rest) {
		n += int(v.Count())
	}
	return n
}

// takeBatch passes on the records of a batch that belong to the page, until that is full. It is one loop, since a call
// for each record would cost a scan a few percent of its rate.
func (d *decoder) takeBatch(v batch.View, dedup *Dedup) error {
	if err := d.cursor.Open(v); err != nil {
		return err
	}

	l, rec := &d.lent, &d.cursor.Record
	l.Record = rec
	base, baseTime, appendTime := v.BaseOffset(), v.Time(batch.Record{}), v.Attrs().AppendTime()

	for {
		if found, err := d.cursor.Next(); !found {
			return err
		}

		l.Offset = base + int64(rec.OffsetDelta)
		if l.Offset < d.page.Next.Offset {
			d.left--
			continue
		}

		size := 0
		if !d.o.Whole {
			if size = d.admit(rec); size == 0 {
				return errPageFull
			}
		}

		l.ID, l.Headers = nil, rec.Headers
		if dedup.WindowMs > 0 {
			d.separateID(dedup.Header)
		}

		ms := baseTime
		if !appendTime {
			ms += rec.TimeDelta
		}
		// A negative timestamp means none. Neighbours often have the same one, so the last conversion is reused.
		if ms < 0 {
			l.Time, d.ms = time.Time{}, 0
		} else if ms != d.ms || ms == 0 {
			l.Time, d.ms = time.UnixMilli(ms), ms
		}

		d.offered++
		if d.to.Take == nil {
			d.keep(l, size)
		} else if l.Offset >= d.to.Until || !d.to.Take(l) {
			d.page.Stopped = true
			return errPageFull
		}

		d.page.Next.Offset = l.Offset + 1
		if d.goesOn != nil && !d.goesOn() {
			return nil
		}
	}
}

// separateID makes the first header that has the name and a value the ID of the lent record.
func (d *decoder) separateID(name string) {
	l := &d.lent
	l.Headers = slices.Grow(d.withoutID[:0], len(l.Record.Headers))
	for _, h := range l.Record.Headers {
		if h.Key == name && l.ID == nil && len(h.Value) > 0 {
			l.ID = h.Value
		} else {
			l.Headers = append(l.Headers, h)
		}
	}
	d.withoutID = l.Headers
}

// admit charges a record to the page and returns its size, or 0 if it does not fit.
func (d *decoder) admit(rec *batch.Record) int {
	size := recordCost + len(rec.Key) + len(rec.Value)
	for _, h := range rec.Headers {
		size += recordCost + len(h.Key) + len(h.Value)
	}

	// fit is how many records of this size the tightest limit still allows. A page takes its first record in any case.
	memory := size + recordMemory + headerMemory*len(rec.Headers)
	fit := d.room / size
	if d.o.MemoryMax > 0 {
		fit = min(fit, (d.o.MemoryMax-d.page.Memory)/memory)
	}
	if d.o.MaxRecords > 0 {
		fit = min(fit, d.o.MaxRecords-d.offered)
	}
	if fit <= 0 && d.offered > 0 {
		return 0
	}

	d.lent.More = max(min(fit, d.left), 1)
	d.left--
	d.room -= size
	d.page.Bytes += size
	d.page.Memory += memory
	return size
}

// keep copies a record into the page.
func (d *decoder) keep(l *Lent, size int) {
	s := Stored{At: d.page.Next, Bytes: size}
	s.At.Offset = l.Offset
	if !d.o.Probe {
		s.Record = Record{ID: string(l.ID), Key: Clone(l.Key), Value: Clone(l.Value), Time: l.Time}
		s.Headers = slices.Grow(s.Headers, len(l.Headers))
		for _, h := range l.Headers {
			s.Headers = append(s.Headers, Header{h.Key, Clone(h.Value)})
		}
	}

	if len(d.page.Records) == cap(d.page.Records) {
		d.page.Records = slices.Grow(d.page.Records, l.More)
	}
	d.page.Records = append(d.page.Records, s)
}
