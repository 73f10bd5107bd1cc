package plog

import (
	"maps"
	"path"
	"strings"
	"testing"

	"sekali/segment"
)

// Wherever a bit is flipped, VerifyRange finds after a restart the range that a scrub has found before it.
func TestVerifyRangeFindsKnownDamageAgain(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes, o.Config.IndexInterval = 1500, 400 })
	mixed(r)
	r.close()

	clean, marks, found := r.mem, maps.Clone(r.marks.at), 0
	info, err := clean.Stat(path.Join(testDir, logName(0)))
	if err != nil {
		t.Fatal(err)
	}
	open := func(flipped int64) bool {
		r.mem, r.marks.at = copied(t, clean), maps.Clone(marks)
		r.fs = r.mem
		if flipped >= 0 {
			flip(t, r.mem, logName(0), flipped, int(flipped%8))
		}
		return r.tryOpen(true) == nil
	}

	for at := int64(0); at < info.Size; at += 13 {
		if !open(at) {
			continue
		}
		err := r.log.Scrub(0, func(_, _ int64) bool { return true })
		known := r.log.Damage()
		r.close()
		if err != nil || len(known) == 0 {
			t.Fatalf("byte %d: the scrub finds %v, %v", at, known, err)
		}
		found++

		open(at)
		err = r.log.VerifyRange(known[0].First, known[0].Next)
		if now := r.log.Damage(); !damaged(err) || len(now) == 0 || now[0].First != known[0].First || r.log.Err() != nil {
			t.Fatalf("byte %d: %v was known, and now %v: %v", at, known[0], now, err)
		}
		r.close()

		open(-1)
		if err := r.log.VerifyRange(known[0].First, known[0].Next); err != nil {
			t.Fatalf("byte %d is restored: %v", at, err)
		}
		r.close()
	}
	if found < 50 {
		t.Fatalf("only %d damaged logs could be opened", found)
	}
}

func TestVerifyRangeReadsToTheEndOfALongRange(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 8 << 20 })
	for i := range int32(40) {
		if _, err := r.log.Append(in(values(1, 0, i, 0, strings.Repeat("v", 100_000)))); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.sync(); err != nil {
		t.Fatal(err)
	}
	r.close()
	flip(t, r.fs, segment.Name(0, segment.LogSuffix), 1_550_000, 0)
	r.open(true)

	if err := r.log.VerifyRange(0, 5); err != nil {
		t.Fatalf("the range before the damage: %v", err)
	}
	if err := r.log.VerifyRange(0, 30); !damaged(err) {
		t.Fatalf("the range around the damage: %v", err)
	}
}
