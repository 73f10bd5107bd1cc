package front

import (
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/front/fronttag"
	"sekali/internal/share"
)

// Taken is what a Take has locked. Every record must reach the worker, however large it is once decompressed, so they
// stay in their batches until Page is called.
type Taken struct {
	Receipts []Receipt // one for each record
	Lock     time.Duration
	Bytes    int // of the batches

	// These need TakeOptions.Busy.
	Last        bool   // the only record has its last delivery
	LastWaitsIn *int32 // a partition in which a last delivery waits until the worker is not busy

	c       *Client
	dedup   Dedup
	batches []batch.View // by receipt
	gaps    []Receipt    // of granted offsets without a record
}

var errNoBatch = errors.New("a granted offset is in no batch of the response")

func unreadable(topic string, cause error) *Error {
	return &Error{Kind: ErrStorage, Message: "a batch of topic " + topic + " cannot be read", Cause: cause}
}

// add notes the grants of a partition. An offset is a gap only if an intact batch proves it (Q7).
func (t *Taken) add(q Queue, p *kmsg.ShareFetchResponseTopicPartition) *Error {
	t.Bytes += len(p.Records)
	at := batchCursor{rest: p.Records}
	for _, granted := range p.AcquiredRecords {
		for r := (Receipt{q, granted.FirstOffset, granted.DeliveryCount}); r.Offset <= granted.LastOffset; r.Offset++ {
			switch found, err := at.seek(r.Offset); {
			case err != nil:
				return unreadable(q.Topic, err)
			case found:
				t.Receipts = append(t.Receipts, r)
				t.batches = append(t.batches, at.view)
			default:
				t.gaps = append(t.gaps, r)
			}
		}
	}
	return nil
}

// noteLast reads what a partition says of last deliveries. A grant that the leader has taken back does not count.
func (t *Taken) noteLast(p *kmsg.ShareFetchResponseTopicPartition) {
	switch share.Last(fronttag.LastOf(&p.UnknownTags)) {
	case share.LastGranted:
		t.Last = t.Last || len(p.AcquiredRecords) > 0
	case share.LastWaits:
		t.LastWaitsIn = new(p.Partition)
	}
}

// batchCursor looks up ascending offsets in a sequence of batches.
type batchCursor struct {
	view   batch.View
	rest   []byte
	sparse bool    // some offsets of view have no record
	kept   []int64 // the others, if it is sparse
}

// seek moves to the batch of an offset, and reports whether a record is there.
func (c *batchCursor) seek(offset int64) (found bool, err error) {
	for err == nil && (c.view == nil || c.view.LastOffset() < offset) {
		err = c.next()
	}
	switch {
	case err != nil:
		return false, err
	case offset < c.view.BaseOffset():
		return false, errNoBatch
	}

	_, found = slices.BinarySearch(c.kept, offset)
	return found || !c.sparse, nil
}

func (c *batchCursor) next() (err error) {
	if len(c.rest) == 0 {
		return errNoBatch
	}

	c.view, c.rest, err = batch.Next(c.rest)
	if err != nil {
		return err
	}
	v := c.view
	if crc32.Checksum(v[checksumFrom:], castagnoli) != v.CRC() {
		return errChecksum
	}

	// A batch with fewer records than its span has to be decoded, to learn which offsets are left.
	c.sparse = int64(v.Count()) <= v.LastOffset()-v.BaseOffset()
	c.kept = c.kept[:0]
	if !c.sparse || v.Count() <= 0 {
		return nil
	}
	return v.Records(func(rec batch.Record) error {
		c.kept = append(c.kept, v.BaseOffset()+int64(rec.OffsetDelta))
		return nil
	})
}

// Page returns copies of the records of Receipts[from:]: all of them, or as many as ReadOptions.MemoryMax allows.
func (t *Taken) Page(from, memoryMax int) (Page, error) {
	if memoryMax > 0 {
		t.c.decoding <- struct{}{}
		defer func() { <-t.c.decoding }()
	}

	d := decoder{o: ReadOptions{MemoryMax: memoryMax}, room: math.MaxInt}
	defer d.cursor.Close()

	// Of a batch's records only those with a receipt are kept, so each moves the page on to the next receipt.
	next, missing := from, false
	d.goesOn = func() bool {
		missing = d.lent.Offset != t.Receipts[next].Offset
		next++
		if missing || next == len(t.Receipts) || &t.batches[next][0] != &t.batches[next-1][0] {
			return false
		}

		d.page.Next.Offset = t.Receipts[next].Offset
		return true
	}

	for next < len(t.Receipts) {
		first, before := &t.Receipts[next], next
		d.page.Next = Position{first.Topic, first.Partition, first.Offset}
		d.left = len(t.Receipts) - next

		switch err := d.takeBatch(t.batches[next], &t.dedup); {
		case errors.Is(err, errPageFull):
			return d.page, nil
		case err != nil || missing || next == before:
			return Page{}, unreadable(first.Topic, err)
		}
	}
	return d.page, nil
}

// IDHeader is the header that the records' ids were in.
func (t *Taken) IDHeader() string { return t.dedup.Header }
