package sekali_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"sekali"
)

func TestHowProcessEnds(t *testing.T) {
	t.Parallel()
	b := open(t)
	b.topic("in", 1, nil)
	b.topic("out", 1, nil)
	b.put("in", sekali.Record{Value: []byte("a")}, sekali.Record{Value: []byte("b")})
	ctx, stop := context.WithCancel(b.ctx)
	defer stop()
	o := sekali.ProcessOptions{MaxRecords: 1}
	run := func(from, to string, then func(*sekali.Tx) error) error {
		return b.Process(ctx, "g", from, o, func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			_, _ = tx.Append(ctx, to, in[0].Record) // Process must notice a failure by itself
			return then(tx)
		})
	}
	own := fmt.Errorf("of another call: %w", sekali.ErrMoved)
	b.is("an error of the function", run("in", "out", func(*sekali.Tx) error { return own }), own)
	b.is("no input", run("missing", "out", nil), sekali.ErrNotFound)
	b.is("no output", run("in", "missing", func(*sekali.Tx) error { return nil }), sekali.ErrNotFound)
	b.is("its own Advance", run("in", "out", func(tx *sekali.Tx) error {
		return tx.Advance(ctx, "g", at("in", -1), at("in", 2))
	}), sekali.ErrInvalid)
	b.is("no function", b.Process(ctx, "g", "in", o, nil), sekali.ErrInvalid)
	for _, o = range []sekali.ProcessOptions{{MaxRecords: -1}, {Timeout: 10}, {Timeout: 24 * time.Hour}} {
		b.is(fmt.Sprint(o), run("in", "out", nil), sekali.ErrInvalid)
	}
	b.has("out", "")
	o = sekali.ProcessOptions{MaxRecords: 1, Timeout: time.Minute}
	b.is("stopped", run("in", "out", func(*sekali.Tx) error {
		stop()
		return nil
	}), context.Canceled)
	b.has("out", "") // a function that leaves early may have passed over records
	ctx, stop = context.WithCancel(b.ctx)
	defer stop()
	results := []error{nil, own}
	b.is("started again", run("in", "out", func(*sekali.Tx) (err error) {
		err, results = results[0], results[1:]
		return err
	}), own)
	b.has("out", "a")
}

func TestWholeTopics(t *testing.T) {
	t.Parallel()
	b := open(t)
	b.topic("t", 3, nil)
	record := func(p int32, v string) sekali.Record { return sekali.Record{Partition: &p, Value: []byte(v)} }
	b.put("t", record(2, "b"), record(0, "a"))
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	b.is("transact", w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "t", record(0, "open"))
		b.is("append", err, nil)
		got := ""
		for r, err := range b.ReadTopic(b.ctx, "t") {
			b.is("read", err, nil)
			b.put("t", record(2, "late"))
			got += string(r.Value)
		}
		bounds, err := b.Bounds(b.ctx, "t")
		want := sekali.Bounds{Start: at("t", 0), Stable: at("t", 1), End: at("t", 2)}
		if got != "ab" || len(bounds) != 3 || bounds[0] != want {
			t.Errorf("read %q within %v", got, bounds)
		}
		return err
	}), nil)
	if got, err := b.Topics(b.ctx); !slices.Equal(got, []sekali.Topic{{Name: "t", Partitions: 3}}) {
		t.Errorf("topics: %v, %v", got, err)
	}
	b.is("delete", b.DeleteTopic(b.ctx, "t"), nil)
	b.is("delete again", b.DeleteTopic(b.ctx, "t"), sekali.ErrNotFound)
	for _, last := range b.ReadTopic(b.ctx, "t") {
		err = last
	}
	b.is("read", err, sekali.ErrNotFound)
}
