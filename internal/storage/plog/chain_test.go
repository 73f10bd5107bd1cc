package plog

import (
	"bytes"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

// storedBatch is a batch and its place.
type storedBatch struct {
	batch.View
	file string
	pos  int64
}

func storedBatches(r *rig) (all []storedBatch) {
	for _, s := range r.log.view.Load().segs {
		name := segment.Name(s.ID().Base, segment.LogSuffix)
		b, err := vfs.ReadFile(r.fs, path.Join(testDir, name))
		for pos := int64(0); err == nil && pos < s.Size(); {
			var v batch.View
			v, b, err = batch.Next(b)
			all, pos = append(all, storedBatch{v, name, pos}), pos+int64(len(v))
		}
		if err != nil {
			r.t.Fatal(err)
		}
	}
	return all
}

// readers are the ways in which batches leave a log.
var readers = []ReadIn{
	{BytesMax: 1 << 20}, {BytesMax: 1}, {BytesMax: 300, Copy: true}, {BytesMax: 1 << 20, Later: true},
	{BytesMax: 200, Later: true}, {BytesMax: 1 << 20, SkipEmpty: true}, {BytesMax: 200, SkipEmpty: true},
}

// readOn reads from an offset to the end or the first error, as a consumer does. A response that breaks off counts
// for nothing.
func readOn(l *Log, in ReadIn, from int64) (got []byte, err error) {
	var f Fetch
	defer f.Release()
	for in.AtLeast1, in.From = true, from; ; {
		if err := l.Read(in, &f); err != nil || f.Size == 0 {
			return got, err
		}
		b := bytes.Join(f.Parts, nil)
		if in.Later {
			if b, err = io.ReadAll(iotest.HalfReader(&f)); err != nil {
				return got, err
			}
		}
		for got = append(got, b...); len(b) > 0; {
			v, rest, err := batch.Next(b)
			if err != nil {
				return got, err
			}
			in.From, b = max(v.LastOffset(), in.From)+1, rest
		}
	}
}

// flipWhileOpen turns a bit of one batch over in a log that has verified everything, reads from an offset, and
// restores the bit. It reports whether the read ended with damage; what came before must be what was written.
func flipWhileOpen(r *rig, all []storedBatch, victim, bit int, in ReadIn, first int) bool {
	r.t.Helper()
	at := all[victim]
	flip(r.t, r.fs, at.file, at.pos+int64(bit/8), bit%8)
	r.ev.faults = nil
	var want []byte
	for _, b := range all[first:] {
		want = append(want, b.View...)
	}
	got, err := readOn(r.log, in, all[first].BaseOffset())
	told := slices.ContainsFunc(r.ev.faulted(), func(f string) bool { return strings.HasPrefix(f, "checksum: ") })
	if !bytes.HasPrefix(want, got) || err == nil && len(got) < len(want) || err != nil && (!damaged(err) || !told) {
		r.t.Fatalf("bit %d of the batch at offset %d, read as %+v from %d: %d of %d bytes, right: %t, %v; told %v", bit,
			at.BaseOffset(), in, all[first].BaseOffset(), len(got), len(want), bytes.HasPrefix(want, got), err, r.ev.faulted())
	}
	flip(r.t, r.fs, at.file, at.pos+int64(bit/8), bit%8)
	r.log.VerifyAnew()
	if err := r.log.Scrub(0, func(_, _ int64) bool { return true }); err != nil {
		r.t.Fatal(err)
	}
	return err != nil
}

// uncoveredBits is how many bits of a batch come before its checksum.
const uncoveredBits = 17 * 8

func TestNoReaderGetsAFlippedHeader(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval = 1500, 400 })
	mixed(r)
	if _, err := r.p(2, 0, 0, 2); err != nil { // the only batch of its epoch
		r.t.Fatal(err)
	}
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	r.restart()
	for seq := range int32(3) { // which this start has written, and never doubted
		if _, err := r.p(3, 0, seq, 1); err != nil {
			r.t.Fatal(err)
		}
	}
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	all := storedBatches(r)
	if _, err := readOn(r.log, readers[0], 0); err != nil {
		t.Fatal(err)
	}
	for victim := range slices.Backward(all) {
		for bit := range uncoveredBits {
			if field := bit / 32; (field == 2 || field == 4) && all[victim].BaseOffset() >= r.log.active.ID().Base {
				continue // length and magic can take a single node's log offline there, as in TestDamageFoundByARead
			}
			n := victim*uncoveredBits + bit
			first := min(max(victim+1-n%4, 0), len(all)-1)
			if !flipWhileOpen(r, all, victim, bit, readers[(n+victim)%len(readers)], first) && first <= victim {
				t.Fatalf("bit %d of batch %d went unnoticed", bit, victim)
			}
		}
	}
}

// Without a list of its segment a base offset can move within a hole. It cannot pass another batch.
func TestCompactedLogKeepsItsOrderUnderAFlippedOffset(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval, o.Config.Compact = 1500, 200, true })
	for base := int64(2); base < 200; base += 4 {
		v := values(-1, -1, -1, 0, fmt.Sprint(base))
		v.Stamp(base, 0)
		if err := r.log.AppendAsFollower(v); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	r.log.o.Load.Full.Store(true) // so that the scrub lists nothing
	all := storedBatches(r)
	for victim := 1; victim < len(all)-1; victim++ {
		for bit := range 64 {
			if bit == 56 || bit == 57 { // by 1 or 2
				continue
			}
			if !flipWhileOpen(r, all, victim, bit, readers[bit%len(readers)], victim-bit%2) {
				t.Fatalf("bit %d of batch %d went unnoticed", bit, victim)
			}
		}
	}
}

func TestLanesPassSoundBatches(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.IndexInterval = 300 })
	for seq := range int32(200) {
		if _, err := r.p(1, 0, seq, 1); err != nil {
			r.t.Fatal(err)
		}
	}
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	all, s := storedBatches(r), r.log.active
	b, err := s.Bytes(all[7].pos, s.Size())
	begun, _ := r.log.chainFrom(s, 7)
	c, borders := begun, s.Approach(all[7].pos, s.Size(), make([]int64, 0, lanesMax))
	if err != nil || len(borders) != lanesMax || !c.runLanes(b, borders) || !c.endsAt(200) {
		t.Fatalf("lanes at %v: %v", borders, err)
	}
	for victim := 7; victim < len(all); victim++ {
		for _, bit := range []int{victim % 64, 64 + victim%72} {
			at := all[victim].pos - all[7].pos + int64(bit/8)
			flipped, c := slices.Clone(b), begun
			if flipped[at] ^= 1 << (bit % 8); c.runLanes(flipped, borders) && c.endsAt(200) {
				t.Fatalf("bit %d of batch %d went unnoticed", bit, victim)
			}
		}
	}
}

func TestTimeLookupGivesNoFlippedOffset(t *testing.T) {
	r := newRig(t)
	for i := range int64(20) {
		b := batch.Builder{BaseTime: testWall + i}
		b.Add(batch.Record{Value: []byte("v")})
		if _, err := r.log.Append(in(b.Done(0, -1, -1, -1))); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.sync(); err != nil {
		r.t.Fatal(err)
	}
	at := storedBatches(r)[10]
	flip(t, r.fs, at.file, at.pos+7, 2)
	if offset, _, err := r.log.OffsetForTime(testWall + 10); !damaged(err) {
		t.Fatalf("offset %d, %v", offset, err)
	}
}

// FuzzChain: the verdict does not depend on the pieces in which the bytes come.
func FuzzChain(f *testing.F) {
	first, second := values(-1, -1, -1, 0, "a", "b"), values(-1, -1, -1, 0, "c")
	first.Stamp(0, 0)
	second.Stamp(2, 0)
	f.Add([]byte(slices.Concat(first, second)), uint8(len(first)))
	f.Add([]byte(slices.Concat(second, first)), uint8(70))
	f.Fuzz(func(t *testing.T, b []byte, piece uint8) {
		whole := chain{epochs: []epochStart{{0, 0}, {1, 3}}, on: true}
		split, laned, ok := whole, whole, true
		for part := range slices.Chunk(b, int(piece)+1) {
			ok = ok && split.feed(part)
		}
		if want := whole.feed(b) && whole.endsAt(3); want != (ok && split.endsAt(3)) {
			t.Fatalf("in one piece: %t", want)
		} else if laned.runLanes(b, []int64{0, int64(piece)}) && laned.endsAt(3) && !want {
			t.Fatal("only the lanes accept it")
		}
	})
}
