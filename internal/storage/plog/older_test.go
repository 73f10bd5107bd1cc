package plog

import (
	"errors"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/pidmap"
)

// starvedClock is the time of a thread that is hardly ever run: a minute passes between any two readings.
type starvedClock struct {
	clock.Clock
	readings time.Duration
}

func (c *starvedClock) Mono() time.Duration {
	c.readings++
	return c.Clock.Mono() + c.readings*time.Minute
}

// withOldBatch returns a log in which producer 1 has a batch at offset 0 that has left its window. Between that batch
// and the window lie so many batches of another producer.
func withOldBatch(t *testing.T, others int32, change ...func(*Options)) *rig {
	t.Helper()
	r := newRig(t, change...)
	store := func(pid int64, seq int32) {
		_, err := r.log.Append(in(numbered(pid, 0, seq, 1)))
		succeeds(t, err)
	}

	store(1, 0)
	for seq := range others {
		store(2, seq)
	}
	for seq := range int32(pidmap.Window) {
		store(1, 1+seq)
	}

	succeeds(t, r.sync())
	return r
}

func TestOldDuplicateGetsItsOffsetOnABusyMachine(t *testing.T) {
	r := withOldBatch(t, 1000, func(o *Options) { o.Clock = &starvedClock{Clock: o.Clock} })

	out, err := r.p(1, 0, 0, 1)
	if err != nil || !out.Duplicate || out.Base != 0 {
		t.Fatalf("got %+v, %v; want the duplicate of offset 0", out, err)
	}
}

func TestSearchForAnOldDuplicateIsBounded(t *testing.T) {
	r := withOldBatch(t, 2*olderHeadersMax)
	end := r.log.Offsets().End

	_, err := r.p(1, 0, 0, 1)
	rejected, isRejection := errors.AsType[*RejectError](err)
	if !isRejection || rejected.Decision.Verdict != pidmap.DuplicateOld {
		t.Fatalf("got %v; want a duplicate without an offset", err)
	}
	if got := r.log.Offsets().End; got != end {
		t.Errorf("the retry moved the end of the log from %d to %d", end, got)
	}
}
