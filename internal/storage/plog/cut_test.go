package plog

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"sekali/batch"
	"sekali/internal/vfs"
)

// withTransaction is h with a transaction of one batch, at a sequence, and its marker.
func (h history) withTransaction(epoch int32, pid int64, seq int32, commit bool) history {
	h = h.add(epoch, values(pid, 0, seq, batch.AttrTransactional, "t"))
	return h.add(epoch, batch.AppendMarker(nil, 0, 0, batch.Marker{PID: pid, Commit: commit, Time: testWall}))
}

// A snapshot above the high watermark has forgotten the transaction whose marker is not committed yet.
func TestTruncationKeepsTheStableOffset(t *testing.T) {
	h := history{}.withTransaction(1, 1, 0, true)
	r := newFollower(t, 1, h)
	r.log.Commit(1, 1)
	r.log.ck.wanted = true
	r.ticks(1)
	succeeds(t, r.log.Replicate(1, h.grow(1, 1)[2]))
	succeeds(t, r.log.Truncate(1, 2))
	if offset, _, ok := r.log.pids.Unstable(1); !ok || offset != 0 {
		t.Fatalf("the transaction at offset 0 is decided before its marker is committed: %d, %v", offset, ok)
	}
	h.matches(t, r.log)
	r.commitAll()
	h.matches(t, r.log)
}

func TestTruncationChangesNoMark(t *testing.T) {
	h := history{}.grow(1, 10)
	r := newFollower(t, 1, h, smallSegments)
	r.log.Commit(1, 4)
	r.ticks(2)
	succeeds(t, r.log.Replicate(1, h.grow(1, 1)[10]))
	r.marks.fn = func(kind MarkKind, offset int64) error {
		t.Errorf("mark %d set to %d", kind, offset)
		return nil
	}
	failsWith(t, r.log.Truncate(1, 3), ErrCommitted)
	succeeds(t, r.log.Truncate(1, 22))
	r.standsAt(4, 20, 22)
	succeeds(t, r.log.Truncate(1, 5))
	r.standsAt(4, 4, 4)
	if n := r.log.o.Load.Bytes.Load(); n != 0 {
		t.Fatalf("%d bytes that were cut count as unflushed", n)
	}
	h[:2].matches(t, r.log)
}

// A round that began before the cut must not vouch for what is written after it.
func TestTruncationWaitsForTheRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := history{}.grow(1, 4)
		r := newFollower(t, 2, h[:1])
		succeeds(t, r.log.Replicate(2, h.bytes(2)))
		var round Round
		r.log.BeginSync(&round)
		done := make(chan error, 2)
		go func() { done <- r.log.Truncate(2, 2) }()
		synctest.Wait()
		h = h[:1].grow(2, 2)
		go func() { done <- r.log.Replicate(2, h.bytes(2)) }()
		synctest.Wait()
		if len(done) > 0 {
			t.Fatalf("did not wait: %v", <-done)
		}
		r.log.EndSync(&round, round.Datasync())
		succeeds(t, errors.Join(<-done, <-done))
		r.standsAt(0, 2, 6)
		succeeds(t, r.sync())
		r.crash(crashAll)
		r.open(false)
		r.standsAt(0, 6, 6)
		h.matches(t, r.log)
	})
}

func TestRoundsPassATruncation(t *testing.T) {
	r := newFollower(t, 1, history{}.grow(1, 3))
	inj := r.inject()
	succeeds(t, r.log.Follow(2))
	flush := inj.Add(vfs.Rule{Op: "datasync", Match: "*.log", Nth: 1, Do: func() { succeeds(t, r.sync()) }})
	succeeds(t, r.log.Truncate(2, 2))
	flush.Remove()
	r.standsAt(0, 2, 2)
}

// Fetches that are never released neither hold a truncation up nor lose their bytes.
func TestFetchesOutliveATruncation(t *testing.T) {
	h := history{}.grow(1, 10)
	r := newFollower(t, 1, h, smallSegments, func(o *Options) { o.Config.SegmentBytes = 400 })
	r.log.Commit(1, 2)
	r.ticks(2)
	r.sh.Sweep()
	r.sh.Sweep() // the sealed segment is mapped anew, at its own size
	r.lead(2)
	var lent, later, tail Fetch
	succeeds(t, r.log.Read(ReadIn{BytesMax: 1 << 20}, &lent))
	succeeds(t, r.log.Read(ReadIn{BytesMax: 1 << 20, Later: true}, &later))
	_, err := r.log.ReadTail(2, 0, 1<<20, &tail)
	succeeds(t, err)
	image, err := r.log.Image()
	succeeds(t, err)
	succeeds(t, r.log.Follow(3))
	succeeds(t, r.log.Truncate(3, 2))
	succeeds(t, r.log.Replicate(3, h[:1].grow(3, 5).bytes(2)))

	read, err := io.ReadAll(&later)
	succeeds(t, err)
	if !bytes.Equal(lent.Parts[0], h[0]) || !bytes.Equal(read, h[0]) || !bytes.Equal(bytes.Join(tail.Parts, nil),
		h.bytes(0)) {
		t.Fatal("a fetch has lost its bytes")
	}
	var copied []byte
	_, err = image.Files(func(name string, _ int64, content io.Reader) (err error) {
		if name == logName(0) {
			copied, err = io.ReadAll(content)
		}
		return err
	})
	if err != nil || image.End != 2 || !bytes.Equal(copied, h[0]) {
		t.Fatalf("the image ends at %d and has %d bytes: %v", image.End, len(copied), err)
	}
	image.Release()
	lent.Release()
	later.Release()
	tail.Release()
}

// Whichever file operation of a truncation is the last, a start finds the log cut, or not, or between the two.
func TestCrashInsideATruncation(t *testing.T) {
	var h history
	for seq := range int32(5) {
		h = h.withTransaction(1+seq, 1, seq, seq == 2).grow(1+seq, 1)
	}
	for nth, finished := 1, false; !finished; nth++ {
		for _, keep := range []int{0, 50, 100} {
			r := newFollower(t, 5, h, smallSegments)
			r.log.Commit(5, 6)
			r.ticks(2)
			inj := r.inject()
			succeeds(t, r.log.Follow(6))
			r.ticks(2)
			inj.Add(vfs.Rule{Nth: nth, Times: -1, Err: errIO})
			err := r.log.Truncate(6, 9)
			finished = err == nil && len(r.ev.faulted()) == 0
			r.crash(vfs.CrashPlan{Seed: uint64(nth), KeepUnsynced: keep, Garble: true})
			r.open(false)
			end := r.log.Offsets().End
			if end < 9 || err == nil && end != 9 {
				t.Fatalf("operation %d, %v: the log ends at %d", nth, err, end)
			}
			r.lead(7)
			r.commitAll()
			h.below(end).matches(t, r.log)
			r.close()
		}
	}
}

// Segments that were cut must not come back and join a log that has grown to their base again.
func TestCutSegmentsStayGone(t *testing.T) {
	h := history{}.grow(1, 6)
	r := newFollower(t, 1, h, smallSegments)
	base := r.log.active.ID().Base
	succeeds(t, r.log.Truncate(1, base-2))
	succeeds(t, r.log.Replicate(1, h.below(base).bytes(base-2)))
	succeeds(t, r.sync())
	r.crash(crashAll)
	r.open(false)
	if end := r.log.Offsets().End; end != base {
		t.Fatalf("the log ends at %d, want %d", end, base)
	}
}

// Readers, rounds and housekeeping go on while a log is cut and refilled.
func TestTruncationOfABusyLog(t *testing.T) {
	h := history{}.grow(1, 2)
	r := newFollower(t, 1, h, smallSegments)
	r.commitAll()
	var stop atomic.Bool
	var wg sync.WaitGroup
	for _, work := range []func() error{
		r.sync,
		func() error { r.log.Tick(testWall); return nil },
		func() error { r.log.VerifyAnew(); return r.log.Scrub(0, func(_, _ int64) bool { return true }) },
		func() error { _, _, err := r.log.OffsetOfMaxTime(); return err },
		func() error { _, err := readAll(r.log, true); return err },
	} {
		wg.Go(func() {
			for !stop.Load() {
				if err := work(); err != nil {
					t.Error(err)
					return
				}
				runtime.Gosched()
			}
		})
	}
	for epoch := int32(2); epoch < 60; epoch++ {
		end := h.end()
		h = h.grow(epoch, 1)
		if err := errors.Join(r.log.Follow(epoch), r.log.Replicate(epoch, h.grow(epoch, 8).bytes(end))); err != nil {
			t.Error(err)
			break
		}
		r.log.Commit(epoch, end)
		runtime.Gosched()
		if err := r.log.Truncate(epoch, h.end()); err != nil {
			t.Error(err)
		}
	}
	stop.Store(true)
	wg.Wait()
	r.commitAll()
	h.matches(t, r.log)
	if faults := r.ev.faulted(); len(faults) > 0 {
		t.Fatalf("faults: %v", faults)
	}
}

// A reader's pin keeps such a segment readable, but the log has other leader epochs at its offsets now.
func TestAScrubPassesOverASegmentThatWasTruncatedAway(t *testing.T) {
	kept := history{}.grow(1, 2)
	r := newFollower(t, 2, kept.grow(2, 20), smallSegments)

	segs := r.log.view.Load().segs
	last := segs[len(segs)-1]
	if len(segs) < 2 || !last.TryPin() {
		t.Fatalf("the last of %d segments is not there", len(segs))
	}
	defer last.Unpin()

	truncate := sync.OnceValue(func() error {
		return errors.Join(r.log.Follow(3), r.log.Truncate(3, kept.end()))
	})
	r.log.VerifyAnew()
	err := r.log.Scrub(0, func(_, _ int64) bool { return truncate() == nil })

	if faults := r.ev.faulted(); err != nil || truncate() != nil || len(faults) > 0 {
		t.Errorf("scrub: %v, truncation: %v, faults: %v", err, truncate(), faults)
	}
}
