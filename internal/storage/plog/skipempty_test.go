package plog

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"sekali/batch"
	"sekali/internal/vfs"
)

// sparse appends a batch of three offsets for each letter: r has all its records, f only the first, e none.
func (r *rig) sparse(layout string) {
	r.t.Helper()
	for _, kind := range layout {
		v := values(-1, -1, -1, batch.Attrs(batch.Gzip), "a", "b", "c")
		v.Stamp(r.log.Offsets().End, r.log.Epoch())
		b, err := v.Rewrite(nil, func(x batch.Record) bool { return kind == 'r' || kind == 'f' && x.OffsetDelta == 0 }, -1)
		if err == nil {
			err = r.log.AppendAsFollower(b)
		}
		if err == nil {
			err = r.sync()
		}
		succeeds(r.t, err)
	}
}

// skipping reads with SkipEmpty and returns the base offsets of the batches.
func (r *rig) skipping(in ReadIn, f *Fetch) (bases []int64) {
	r.t.Helper()
	in.SkipEmpty = true
	succeeds(r.t, r.log.Read(in, f))
	later, err := io.ReadAll(f)
	b := append(bytes.Join(f.Parts, nil), later...)
	if err != nil || len(b) != f.Size {
		r.t.Fatalf("%d bytes of %d: %v", len(b), f.Size, err)
	}
	for len(b) > 0 {
		var v batch.View
		if v, b, err = batch.Next(b); err != nil {
			r.t.Fatal(err)
		}
		bases = append(bases, v.BaseOffset())
	}
	return bases
}

func TestSkipEmpty(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 400 })
	r.sparse("eereeeeeeeeeeeeeefrreree") // records at 6, 51, 54, 57 and 63
	r.restart()                          // as after a repair, nothing marks the log
	one := len(values(-1, -1, -1, batch.Attrs(batch.Gzip), "a", "b", "c"))
	for _, c := range []struct {
		in              ReadIn
		want            []int64
		more, onlyEmpty bool
	}{
		{ReadIn{From: 0, BytesMax: 5 * one}, []int64{6, 51, 54, 57, 63}, false, false},
		{ReadIn{From: 8, BytesMax: 2 * one}, []int64{6, 51}, true, false},
		{ReadIn{From: 9, BytesMax: 1, AtLeast1: true}, []int64{51}, true, false},
		{ReadIn{From: 9, BytesMax: 1}, nil, true, false},
		{ReadIn{From: 51, BytesMax: one}, []int64{51}, true, false},
		{ReadIn{From: 52, BytesMax: 2 * one}, []int64{54, 57}, true, false},
		{ReadIn{From: 66, BytesMax: one}, nil, false, true},
		{ReadIn{From: 70, BytesMax: one, Committed: true}, nil, false, true},
		{ReadIn{From: 72, BytesMax: one}, nil, false, false},
	} {
		for form := range 3 {
			var f Fetch
			c.in.Copy, c.in.Later = form == 1, form == 2
			got := r.skipping(c.in, &f)
			if !slices.Equal(got, c.want) || f.More != c.more || f.OnlyEmpty != c.onlyEmpty || f.High != 72 {
				t.Errorf("%+v: batches %v, more %v, only empty %v, high %d", c.in, got, f.More, f.OnlyEmpty, f.High)
			}
			f.Release()
		}
	}
}

// An idle consumer's polls read nothing from the files, until records follow.
func TestSkipEmptyRemembersTheRun(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 400 })
	inj := r.inject()
	r.sparse("eeeereeeeeeeeeeeeeee")
	reads := 0
	inj.Add(vfs.Rule{Op: "readat", Match: "*.log", Do: func() { reads++ }})
	var f Fetch
	defer f.Release()
	poll := func(from int64) []int64 { return r.skipping(ReadIn{From: from, BytesMax: 1 << 20}, &f) }
	if got := poll(15); got != nil || reads == 0 {
		t.Fatalf("batches %v after %d reads", got, reads)
	}
	poll(0) // another consumer passes an earlier run
	reads = 0
	if got := poll(15); got != nil || reads != 0 || !f.OnlyEmpty {
		t.Fatalf("second poll: batches %v after %d reads", got, reads)
	}
	r.sparse("er")
	if got := poll(15); !slices.Equal(got, []int64{63}) {
		t.Fatalf("after an append: %v", got)
	}
}
