package idload

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"
)

// The failures of Audit.
var (
	ErrDoubled = errors.New("an id is stored twice")
	ErrMissing = errors.New("acknowledged ids are missing")
	ErrForeign = errors.New("a record that was never acknowledged is stored")
)

// Audit reads the whole topic, which must have the ids below end, each exactly once, and nothing else. No writer may be
// at work.
func (t Topic) Audit(ctx context.Context, end int64) error {
	c := &Client{Topic: t}
	defer c.Close()

	seen := newTally(end)
	for partition := range t.Partitions {
		if err := c.read(ctx, partition, seen); err != nil {
			return fmt.Errorf("%s-%d: %w", t.Name, partition, err)
		}
	}
	return seen.complete()
}

// read adds a partition to the tally, up to its high watermark.
func (c *Client) read(ctx context.Context, partition int32, seen *tally) error {
	for offset := int64(0); ; {
		var got kmsg.FetchResponseTopicPartition
		err := c.Retry(ctx, func() (err error) {
			got, err = c.fetch(partition, offset)
			return err
		})
		if err != nil || offset >= got.HighWatermark {
			return err
		}

		before := offset
		for v, rest, err := batch.Next(got.RecordBatches); err == nil; v, rest, err = batch.Next(rest) {
			if err := seen.add(v); err != nil {
				return err
			}
			offset = v.LastOffset() + 1
		}
		if offset == before {
			return fmt.Errorf("no batch at offset %d, below the high watermark %d", offset, got.HighWatermark)
		}
	}
}

func (c *Client) fetch(partition int32, offset int64) (p kmsg.FetchResponseTopicPartition, _ error) {
	resp, err := c.Call(rawclient.Fetch(version, c.Name, partition, offset))
	if err != nil {
		return p, err
	}

	fetched := resp.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return p, err
	}
	p = fetched.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// tally has a bit for each id below end.
type tally struct {
	bits       []uint64
	count, end int64
	cursor     batch.Cursor
}

func newTally(end int64) *tally { return &tally{bits: make([]uint64, end/64+1), end: end} }

func (t *tally) has(id int64) bool { return t.bits[id/64]&(1<<(id%64)) != 0 }

func (t *tally) add(v batch.View) error {
	if err := t.cursor.Open(v); err != nil {
		return err
	}

	for {
		more, err := t.cursor.Next()
		if !more || err != nil {
			return err
		}

		id, valid := idOf(t.cursor.Headers)
		offset := v.BaseOffset() + int64(t.cursor.OffsetDelta)
		switch {
		case !valid || id >= t.end:
			return fmt.Errorf("%w: %q at offset %d", ErrForeign, t.cursor.Headers, offset)
		case t.has(id):
			return fmt.Errorf("%w: %08x, again at offset %d", ErrDoubled, id, offset)
		}
		t.bits[id/64] |= 1 << (id % 64)
		t.count++
	}
}

func (t *tally) complete() error {
	for id := range t.end {
		if !t.has(id) {
			return fmt.Errorf("%w: %d, the first of them %08x", ErrMissing, t.end-t.count, id)
		}
	}
	return nil
}

func idOf(headers []batch.Header) (id int64, valid bool) {
	var number [4]byte
	if len(headers) != 1 || len(headers[0].Value) != hex.EncodedLen(len(number)) {
		return 0, false
	}

	_, err := hex.Decode(number[:], headers[0].Value)
	return int64(binary.BigEndian.Uint32(number[:])), err == nil
}
