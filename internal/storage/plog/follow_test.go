package plog

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
)

// raw is the bytes of a log from an offset on.
func raw(t testing.TB, l *Log, from int64) []byte {
	t.Helper()
	var f Fetch
	defer f.Release()
	if err := l.Read(ReadIn{From: from, BytesMax: 1 << 30}, &f); err != nil {
		t.Fatal(err)
	}
	return bytes.Join(f.Parts, nil)
}

// TestFollowerEqualsItsLeader: bytes, producers, epochs, aborted transactions and watermarks, also after both restart.
func TestFollowerEqualsItsLeader(t *testing.T) {
	small := func(o *Options) { o.Config.SegmentBytes = 700 }
	leader, follower := newRig(t, small), newRig(t, small)
	same := func() {
		t.Helper()
		if !bytes.Equal(raw(t, leader.log, 0), raw(t, follower.log, 0)) {
			t.Fatal("bytes differ")
		}
		if a, b := listProducers(leader.log.Producers), listProducers(follower.log.Producers); !slices.Equal(a, b) {
			t.Fatalf("producers\n%v\n%v", a, b)
		}
		a, err1 := consume(leader.log)
		b, err2 := consume(follower.log)
		if err := errors.Join(err1, err2); err != nil || !slices.Equal(a, b) {
			t.Fatalf("read_committed %v\n%v\n%v", err, a, b)
		}
		if a, b := *leader.log.epochs.Load(), *follower.log.epochs.Load(); !slices.Equal(a, b) {
			t.Fatalf("epochs %v, %v", a, b)
		}
		if a, b := leader.log.Offsets(), follower.log.Offsets(); a != b {
			t.Fatalf("offsets %+v, %+v", a, b)
		}
	}
	for i := range 3 {
		from := leader.log.Offsets().End
		leader.fill()
		leader.log.AppendMarker(0, batch.Marker{PID: 60, CoordEpoch: 1, Commit: i == 1, Time: testWall}, false)
		leader.sync()
		if err := follower.log.AppendAsFollower(raw(t, leader.log, from)); err != nil {
			t.Fatal(err)
		}
		follower.sync()
		same()
		leader.restart()
		follower.kill()
		follower.open(false)
		same()
		if i == 0 {
			leader.o.Pids.ProducersMax = 0
		}
	}
}

// TestFollowerRefuses what does not continue its log.
func TestFollowerRefuses(t *testing.T) {
	leader, r := newRig(t), newRig(t)
	for i := range int32(4) {
		leader.p(1, 0, i*2, 2)
	}
	all := raw(t, leader.log, 0)
	first, rest, _ := batch.Next(all)
	if err := r.log.AppendAsFollower(first); err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(rest)
	flipped[70] ^= 1
	old := bytes.Clone(rest)
	batch.View(old).Stamp(2, 0)
	for name, b := range map[string][]byte{
		"again": first, "gap": rest[len(first):], "checksum": flipped, "short": rest[:len(rest)-1][:80], "old epoch": old,
	} {
		if err := r.log.AppendAsFollower(b); !errors.Is(err, ErrFollow) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if r.log.Offsets().End != 2 {
		t.Fatalf("%+v", r.log.Offsets())
	}
	if err := r.log.AppendAsFollower(rest); err != nil || r.log.Offsets().End != 8 {
		t.Fatalf("%v, %+v", err, r.log.Offsets())
	}
}

// TestDelete waits for readers, renames the directory, and leaves nothing under the old name.
func TestDelete(t *testing.T) {
	r := newRig(t)
	r.p(1, 0, 0, 2)
	var f Fetch
	if err := r.log.Read(ReadIn{BytesMax: 100, AtLeast1: true}, &f); err != nil {
		t.Fatal(err)
	}
	held := bytes.Clone(f.Parts[0])
	done := make(chan error)
	go func() { done <- r.log.Delete(context.Background()) }()
	for r.log.Err() == nil {
	}
	select {
	case err := <-done:
		t.Fatalf("did not wait for the reader: %v", err)
	default:
	}
	if !bytes.Equal(held, f.Parts[0]) {
		t.Fatal("I2: the reader's bytes changed")
	}
	f.Release()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	names, err := r.fs.ReadDir("/data")
	if err != nil || len(names) != 1 || names[0] != deletedName("topic-0", [16]byte{}) {
		t.Fatalf("%v, %v", names, err)
	}
	if err := r.log.Close(); err != nil || !errors.Is(r.log.Err(), ErrClosed) {
		t.Fatalf("close after delete: %v, %v", err, r.log.Err())
	}
}

func TestDeletedName(t *testing.T) {
	id := [16]byte{1}
	if got := deletedName("a.b-c-12", id); got != "a.b-c-12.01000000000000000000000000000000-delete" {
		t.Error(got)
	}
	long := deletedName(strings.Repeat("x", 249)+"-4711", id)
	if len(long) != nameMax || !strings.Contains(long, "x-4711.01") {
		t.Error(len(long), long)
	}
}
