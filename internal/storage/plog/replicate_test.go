package plog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sekali/batch"
	"sekali/internal/vfs"
)

func TestReplicateRejectsWhatDoesNotContinue(t *testing.T) {
	h := history{}.grow(2, 1)
	good := h.grow(2, 1)
	stamped := func(base int64, epoch int32) []byte {
		v := numbered(-1, -1, -1, 2)
		v.Stamp(base, epoch)
		return v
	}
	flipped := stamped(4, 2)
	flipped[len(flipped)-1] ^= 1
	for name, raw := range map[string][]byte{
		"gap":                 stamped(3, 2),
		"overlap":             stamped(0, 2),
		"epoch falls":         stamped(2, 1),
		"epoch of the future": stamped(2, 4),
		"gap in the run":      slices.Concat(good[1], stamped(5, 2)),
		"falls in the run":    slices.Concat(stamped(2, 3), stamped(4, 2)),
		"checksum":            slices.Concat(good[1], flipped),
		"short":               slices.Concat(good[1], stamped(4, 2)[:70]),
		"malformed marker":    h.add(2, values(1, 0, -1, batch.AttrControl, "x"))[1],
	} {
		t.Run(name, func(t *testing.T) {
			r := newFollower(t, 3, h, func(o *Options) { o.Config.Compact = true })
			failsWith(t, r.log.Replicate(3, raw), ErrFollow)
			r.standsAt(0, 2, 2)
			succeeds(t, r.log.Replicate(3, good[1]))
		})
	}
}

func TestReplicateWritesOnceAndFlushesNothing(t *testing.T) {
	r := newFollower(t, 1, nil)
	inj := r.inject()
	succeeds(t, r.log.Follow(2))
	calls := map[string]int{}
	for _, op := range []string{"writeat", "writevat", "datasync", "syncdir"} {
		inj.Add(vfs.Rule{Op: op, Do: func() { calls[op]++ }})
	}
	h := history{}.grow(1, 300).grow(2, 300)
	succeeds(t, r.log.Replicate(2, h.bytes(0)))
	if got := fmt.Sprint(calls); got != "map[writeat:1]" {
		t.Fatal(got)
	}
	r.commitAll()
	h.matches(t, r.log)
}

func TestReplicateOnAFullDisk(t *testing.T) {
	h := history{}.withTransaction(1, 1, 0, false).grow(1, 1)
	r := newFollower(t, 1, h[:1])
	r.log.o.Load.Full.Store(true)
	failsWith(t, r.log.Replicate(1, h.bytes(1)), ErrFull)
	succeeds(t, r.log.Replicate(1, h[1])) // room is kept for markers

	r.o.Needed = true
	inj := r.inject()
	r.log.o.Load.Full.Store(true)
	succeeds(t, r.log.Follow(1))
	inj.Add(vfs.Rule{Op: "writeat", Nth: 1, Short: 10, Err: errNoSpace})
	failsWith(t, r.log.Replicate(1, h[2]), ErrFull)
	succeeds(t, r.log.Replicate(1, h[2]))
	r.commitAll()
	h.matches(t, r.log)
}

// The leader took the batch before segment.bytes was lowered.
func TestReplicateABatchLargerThanASegment(t *testing.T) {
	large := func() batch.View { return values(-1, -1, -1, 0, strings.Repeat("x", 1000)) }
	h := history{}.add(1, large()).grow(1, 1).add(1, large())
	r := newFollower(t, 1, h, smallSegments)
	r.commitAll()
	r.kill()
	r.open(false)
	r.lead(2)
	r.commitAll()
	h.matches(t, r.log)
}

func TestFollowerKeepsWhatItsLeaderKeeps(t *testing.T) {
	r := newFollower(t, 1, history{}.grow(1, 12), smallSegments, func(o *Options) { o.Config.RetainBytes = 0 })
	starts := func(want int64) {
		t.Helper()
		if got := r.log.Offsets().Start; got != want || r.marks.get(MarkStart) != want {
			t.Fatalf("log start %d, stored %d, want %d", got, r.marks.get(MarkStart), want)
		}
	}
	r.log.Commit(1, 8)
	r.ticks(3)
	starts(0)
	if r.log.FollowStart(2, 15) || !r.log.FollowStart(1, 15) {
		t.Fatal("only the epoch that is followed may move the start")
	}
	succeeds(t, r.log.StoreStart())
	starts(8)
	r.commitAll()
	r.ticks(3)
	starts(15)
	if base := r.log.segs[0].ID().Base; base != 12 {
		t.Fatalf("the first segment begins at %d", base)
	}
	r.lead(2)
	r.ticks(3)
	starts(24)
}

func TestCheckPrefix(t *testing.T) {
	// Epoch 1 has the offsets 0 to 3, epoch 3 has 4 to 7, epoch 5 has 8 to 11.
	h := history{}.grow(1, 2).grow(3, 2).grow(5, 2)
	diverged := func(epoch int32, end int64) Prefix { return Prefix{Diverged: true, Epoch: epoch, End: end} }
	for _, c := range []struct {
		start, end, high int64
		last             int32
		want             Prefix
	}{
		{0, 0, 0, -1, Prefix{}},
		{0, 6, 2, 3, Prefix{}},
		{0, 12, 12, 5, Prefix{}},
		{0, 10, 2, 3, diverged(3, 8)},
		{0, 4, 2, 2, diverged(1, 4)},
		{0, 14, 2, 5, diverged(5, 12)},
		{0, 2, 0, 0, diverged(0, 0)},
		{0, 14, 14, -1, diverged(-1, 0)},
		{5, 4, 4, 1, Prefix{Seed: true}},
		{4, 4, 4, 1, Prefix{}},
		{4, 4, 2, 2, Prefix{Seed: true}},
		{6, 6, 2, 3, Prefix{}},
		{5, 8, 2, 2, diverged(2, 5)},
	} {
		r := newFollower(t, 5, h)
		r.lead(6)
		r.commitAll()
		succeeds(t, r.log.DeleteBefore(c.start))
		if got, err := r.log.CheckPrefix(6, c.end, c.last, c.high); err != nil || got != c.want {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

func TestCompactionWaitsForFollowers(t *testing.T) {
	r := newLeader(t, smallSegments, func(o *Options) { o.Config.Compact, o.Config.Delete = true, false })
	for range 20 {
		b := batch.Builder{BaseTime: testWall}
		b.Add(batch.Record{Key: []byte("k"), Value: []byte("v")})
		r.put(b.Done(0, -1, -1, -1))
	}
	compacts := func(want int64) {
		t.Helper()
		for range 2 {
			r.log.ck.wanted = true
			r.ticks(1)
		}
		_, err := r.log.Clean(CleanIn{Now: testWall, Keys: 100})
		if err != nil || r.log.DenseFrom() != want {
			t.Fatalf("dense from %d, want %d: %v", r.log.DenseFrom(), want, err)
		}
	}
	compacts(0) // nothing is committed
	r.commitAll()
	r.log.HoldCompaction(1, 9)
	compacts(8)
	var f Fetch
	defer f.Release()
	_, err := r.log.ReadTail(1, 7, 1<<20, &f)
	failsWith(t, err, ErrSparse)
	if next, err := r.log.ReadTail(1, 8, 1<<20, &f); err != nil || next != 20 {
		t.Fatalf("read up to %d: %v", next, err)
	}
	for _, c := range []struct {
		end, high int64
		seed      bool
	}{{7, 7, true}, {8, 7, true}, {8, 8, false}, {9, 0, false}} {
		if got, err := r.log.CheckPrefix(1, c.end, 1, c.high); err != nil || got != (Prefix{Seed: c.seed}) {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
	r.log.HoldCompaction(1, math.MaxInt64)
	compacts(16)
}

// A follower that was away while markers were compacted is seeded, and then reads as its leader does.
func TestSeedFromACompactedLog(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		leader := newLeader(t, smallSegments, func(o *Options) { o.Config.Compact, o.Config.Delete = true, false })
		for seq := range int32(12) {
			b := batch.Builder{BaseTime: testWall}
			b.Add(batch.Record{Key: []byte{byte(seq % 3)}, Value: []byte(itoa(int64(seq)))})
			leader.put(b.Done(batch.AttrTransactional, 1, 0, seq))
			mk := batch.Marker{PID: 1, Commit: rapid.Bool().Draw(rt, "commit"), Time: testWall}
			_, err := leader.log.AppendMarker(1, mk, false)
			succeeds(rt, err)
		}
		high := rapid.Int64Range(10, 24).Draw(rt, "high watermark")
		succeeds(rt, leader.sync())
		leader.log.Commit(1, high)
		leader.ticks(2)
		_, err := leader.log.Clean(CleanIn{Now: leader.clk.Wall(), Keys: 100})
		succeeds(rt, err)
		if p, err := leader.log.CheckPrefix(1, 1, 1, 1); err != nil || !p.Seed {
			rt.Fatalf("%+v, %v", p, err)
		}

		image, err := leader.log.Image()
		succeeds(rt, err)
		follower := copyImage(rt, leader, image)
		image.Release()
		follower.standsAt(high, high, high)
		if p, err := leader.log.CheckPrefix(1, high, 1, high); err != nil || p != (Prefix{}) {
			rt.Fatalf("%+v, %v", p, err)
		}
		var f Fetch
		_, err = leader.log.ReadTail(1, high, 1<<20, &f)
		succeeds(rt, errors.Join(err, follower.log.Follow(1), follower.log.Replicate(1, bytes.Join(f.Parts, nil))))
		f.Release()
		reads := func(r *rig) string {
			r.commitAll()
			b := readBytes(rt, r.log, ReadIn{Committed: true}, &f)
			return fmt.Sprint(string(b), f.Aborted, r.log.Offsets(), r.log.DenseFrom(), listProducers(r.log.Producers))
		}
		if got, want := reads(follower), reads(leader); got != want {
			rt.Fatalf("the copy reads\n%s\nthe leader\n%s", got, want)
		}
	})
}

func TestDamageIsReported(t *testing.T) {
	for name, find := range map[string]func(r *rig) error{
		"scrub":  func(r *rig) error { r.log.VerifyAnew(); return r.log.Scrub(0, func(_, _ int64) bool { return true }) },
		"tail":   func(r *rig) error { _, _ = r.log.ReadTail(2, 0, 1<<20, new(Fetch)); return nil },
		"reader": func(r *rig) error { r.log.VerifyAnew(); _, _ = readAll(r.log, false); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			r := newFollower(t, 1, history{}.grow(1, 6), smallSegments)
			r.lead(2)
			r.commitAll()
			r.ticks(2)
			var seen Change
			r.log.Watch(func(c Change) { seen |= c })
			flip(t, r.fs, logName(0), 70, 0)
			succeeds(t, find(r))
			if !r.log.Damaged() || seen != Damaged {
				t.Fatalf("damaged %v, notified of %05b, log %v", r.log.Damaged(), seen, r.log.Err())
			}
		})
	}
}
