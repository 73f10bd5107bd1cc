package sekali_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
)

func (b *bed) scan(from sekali.Position, o sekali.ScanOptions) (all []sekali.Stored, next int64) {
	b.t.Helper()
	end, err := b.Scan(b.ctx, from, o, func(r *sekali.Lent) error {
		all = append(all, r.Copy())
		return nil
	})
	b.is("scan", err, nil)
	return all, end.Offset
}

func TestAScanLendsWhatReadReturns(t *testing.T) {
	b := open(t)
	b.topic("t", 1, window)
	b.put("t", sekali.Record{ID: "a", Key: []byte{},
		Headers: []sekali.Header{{Name: "h", Value: []byte("1")}, {Name: "i"}}},
		sekali.Record{Headers: []sekali.Header{{Name: "i", Value: []byte{}}}}, value("c"))
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	for _, outcome := range []error{context.Canceled, nil} {
		b.is("transact", w.Transact(b.ctx, func(tx *sekali.Tx) error {
			_, err := tx.Append(b.ctx, "t", value(fmt.Sprint(outcome)))
			return errors.Join(err, outcome)
		}), outcome)
	}
	zipped := &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("z"), 500)}
	client := b.client(kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	b.is("produce", client.ProduceSync(b.ctx, zipped).FirstErr(), nil)
	b.has("t", "  c <nil> "+string(zipped.Value))
	for _, uncommitted := range []bool{false, true} {
		for from := int64(-1); from <= 8; from++ {
			page, err := b.Read(b.ctx, at("t", from), sekali.ReadOptions{Uncommitted: uncommitted})
			b.is("read", err, nil)
			got, next := b.scan(at("t", from), sekali.ScanOptions{Uncommitted: uncommitted})
			if len(got)+len(page.Records) > 0 && !reflect.DeepEqual(got, page.Records) || next != page.Next.Offset {
				t.Errorf("from %d: %+v up to %d, want %+v", from, got, next, page)
			}
		}
	}
	_, err = b.Scan(b.ctx, at("t", 9), sekali.ScanOptions{}, func(*sekali.Lent) error { return nil })
	b.is("beyond the end", err, sekali.ErrOutOfRange)
	_, err = b.Scan(b.ctx, at("t", 0), sekali.ScanOptions{}, nil)
	b.is("no function", err, sekali.ErrInvalid)
}

// fill appends some megabytes, so that a scan takes several responses.
func (b *bed) fill(topic string, r sekali.Record) (records int) {
	rs := make([]sekali.Record, 1000)
	for i := range rs {
		rs[i] = r
	}
	for range 30 {
		b.put(topic, rs...)
	}
	return 30 * len(rs)
}

func TestAScanEndsWhereItShould(t *testing.T) {
	b := open(t)
	b.topic("t", 1, nil)
	records, seen := int64(b.fill("t", value(strings.Repeat("v", 100)))), int64(0)
	next, err := b.Scan(b.ctx, at("t", -1), sekali.ScanOptions{}, func(r *sekali.Lent) error {
		if seen++; r.At.Offset%10_000 == 0 {
			b.put("t", value("later"))
		}
		return nil
	})
	if err != nil || seen != records || next.Offset != records {
		t.Fatalf("%d records up to %d, %v; want the %d that were there", seen, next.Offset, err, records)
	}
	stop := errors.New("stop")
	next, err = b.Scan(b.ctx, next, sekali.ScanOptions{Follow: true}, func(r *sekali.Lent) error {
		if r.At.Offset == records+10 {
			return stop
		}
		b.put("t", value("more"))
		return nil
	})
	if !errors.Is(err, stop) || next.Offset != records+10 {
		t.Fatalf("stopped at %d, %v", next.Offset, err)
	}
}

func TestAScanHoldsUpNeitherDeletionNorClose(t *testing.T) {
	text := strings.Repeat("v", 100)
	for want, during := range map[error]func(*bed) error{
		sekali.ErrNotFound: func(b *bed) error { return b.DeleteTopic(b.ctx, "t") },
		sekali.ErrClosed:   func(b *bed) error { return b.Close() },
	} {
		b := open(t)
		b.topic("t", 1, nil)
		b.fill("t", value(text))
		_, err := b.Scan(b.ctx, at("t", 0), sekali.ScanOptions{}, func(r *sekali.Lent) (err error) {
			if r.At.Offset == 0 {
				err = during(b)
			}
			if string(r.Value) != text {
				t.Fatalf("record %d is %q", r.At.Offset, r.Value)
			}
			clear(r.Value) // it is no mapping of a file
			return err
		})
		b.is("scan", err, want)
	}
}
