package plog

import (
	"bytes"
	"io"
	"testing"

	"sekali/batch"
)

// tieredBy makes a log keep nothing that the mark lets it delete.
func tieredBy(m *TierMark) func(*Options) {
	return func(o *Options) {
		smallSegments(o)
		o.Config.Tier, o.Tier = TierConfig{On: true, LocalMs: -1}, func() TierMark { return *m }
	}
}

func (r *rig) putPlain(n int) {
	for range n {
		r.put(values(-1, -1, -1, 0, "v"))
	}
	r.commitAll()
}

func TestLocalStartStopsAtTierEnd(t *testing.T) {
	var m TierMark
	r := newRig(t, tieredBy(&m))
	r.putPlain(20)
	startsAt := func(local, shown int64) {
		t.Helper()
		if r.ticks(4); r.log.Offsets().Start != local || Tiered(r.log).LogStart() != shown {
			t.Fatalf("%+v and log start %d, want %d and %d", r.log.Offsets(), Tiered(r.log).LogStart(), local, shown)
		}
	}
	startsAt(0, 0)
	failsWith(t, r.log.DeleteBefore(1), ErrNotTiered)

	border := Tiered(r.log).Survey(testWall).Segments[1].Base
	m = TierMark{Known: true, End: border + 1}
	startsAt(0, 0)
	if below, waits := Tiered(r.log).Expired(); below != border || !waits {
		t.Fatalf("expired below %d, waiting: %t", below, waits)
	}
	Tiered(r.log).Release(20)
	startsAt(border, 0)

	off := r.log.config()
	off.Tier, off.RetainBytes = TierConfig{}, 0
	r.log.Configure(off)
	startsAt(border, 0)
	m.Start, m.Uploading = m.End, true
	startsAt(m.End, m.End)
	m.Uploading = false
	startsAt(20, 20)
}

func TestRangeWaitsForTheOutcome(t *testing.T) {
	r := newRig(t, tieredBy(new(TierMark)))
	r.putPlain(1)
	r.openTransaction(5, "payment")
	r.putPlain(20)
	_, err := Tiered(r.log).Pin(1)
	failsWith(t, err, ErrRange)
	_, err = r.log.AppendMarker(0, batch.Marker{PID: 5, CoordEpoch: 1, Time: testWall}, false)
	succeeds(t, err)
	r.commitAll()

	got, err := Tiered(r.log).Pin(1)
	succeeds(t, err)
	defer got.Release()
	var verified []byte
	succeeds(t, got.Batches(func(v batch.View) error { verified = append(verified, v...); return nil }))
	raw, err := io.ReadAll(io.NewSectionReader(got, 0, got.Size))
	if err != nil || !bytes.Equal(raw, verified) || batch.View(raw).BaseOffset() != 1 {
		t.Errorf("%d raw bytes and %d verified ones: %v", len(raw), len(verified), err)
	}
	if len(got.Aborted) != 1 || got.Aborted[0].Last < got.Next {
		t.Errorf("the range up to %d lists the aborted transactions %+v", got.Next, got.Aborted)
	}
}

func TestDivergedFromTier(t *testing.T) {
	var m TierMark
	r := newLeader(t, tieredBy(&m))
	r.putPlain(4)
	r.lead(3)
	r.put(values(-1, -1, -1, 0, "uncommitted"))
	for mark, want := range map[TierMark]bool{
		{}: false, {End: 4, Epoch: 1}: false, {End: 5, Epoch: 3}: false, {Start: 4, End: 4, Epoch: 2}: false,
		{End: 4, Epoch: 2}: true, {End: 5, Epoch: 2}: true, {End: 6, Epoch: 3}: true, {Start: 6, End: 6}: true,
	} {
		if m = mark; Tiered(r.log).Diverged() != want {
			t.Errorf("with %+v: diverged is not %v", mark, want)
		}
	}
}

func TestASmallTieredSegmentIsRolledDailyAndNotHourly(t *testing.T) {
	const hour = 3_600_000
	for _, c := range [][3]int64{
		{hour, 100, 24 * hour}, {hour, 1 << 20, hour}, {6 * hour, 100, 24 * hour}, {1000, 100, 24_000}, {1 << 62, 1, 1 << 62},
	} {
		if got := rollAge(c[0], c[1]); got != c[2] {
			t.Errorf("with a retention of %d ms, %d bytes are rolled after %d ms", c[0], c[1], got)
		}
	}
}
