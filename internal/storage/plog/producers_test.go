package plog

import (
	"errors"
	"path"
	"testing"
	"time"

	"sekali/pidmap"
	"sekali/segment"
)

// beheaded is a killed log that has deleted the only batch of producer 1, and the first of producer 2's twenty.
func beheaded(t *testing.T) *rig {
	r := newRig(t, func(o *Options) {
		o.Config.SegmentBytes, o.Pids.ExpireAfter = 600, time.Minute
		o.NextProducerID = func() (int64, error) { return 100, nil }
	})
	r.wantAppend(1, 0, nil)
	for seq := range int32(20) {
		r.wantAppend(2, seq, nil)
	}
	succeeds(t, r.log.DeleteBefore(10))
	r.ticks(4)
	r.restart()
	if r.names(segment.LogSuffix)[0] == segment.Name(0, segment.LogSuffix) {
		t.Fatal("the first segment was not deleted")
	}
	r.kill()
	return r
}

func (r *rig) wantAppend(pid int64, seq int32, want error) AppendOut {
	r.t.Helper()
	out, err := r.p(pid, 0, seq, 1)
	if !errors.Is(err, want) {
		r.t.Fatalf("producer %d, sequence %d: %+v, %v, want %v", pid, seq, out, err, want)
	}
	return out
}

func (r *rig) removeFiles(names []string) {
	for _, name := range names {
		succeeds(r.t, r.fs.Remove(path.Join(testDir, name)))
	}
}

func TestRetryAfterALostSnapshotIsNotStored(t *testing.T) {
	t.Parallel()
	r := beheaded(t)
	r.removeFiles(r.names(snapshotSuffix))
	r.open(false)
	for i, between := range []func(){
		func() { r.kill(); r.open(false) },
		r.restart,
		func() { r.log.Refuse(numbered(1, 0, 0, 1)) },
		func() { r.ticks(40) },
		func() { r.ticks(40) }, // the retries keep the loss from expiring
		func() { r.ticks(70) },
	} {
		r.wantAppend(1, 0, ErrProducerLost)
		r.wantAppend(2, 0, ErrProducerLost)
		r.wantAppend(2, 20+int32(i), nil)
		r.wantAppend(100+int64(i), 0, nil)
		_, err := r.p(2, 0, 50, 1)
		if gap, ok := errors.AsType[*RejectError](err); !ok || gap.Decision.Verdict != pidmap.OutOfOrder {
			t.Fatalf("a gap: %v", err)
		}
		between()
	}
	r.wantAppend(1, 1, nil)
}

func TestProducersOutliveALostRecoveryPoint(t *testing.T) {
	t.Parallel()
	for _, onlyLast := range []bool{false, true} {
		r := beheaded(t)
		if all := r.names(snapshotSuffix); onlyLast {
			r.removeFiles(all[:len(all)-1])
		}
		succeeds(t, r.marks.persist(MarkRecovery, 0))
		for range 2 {
			r.open(false)
			if !r.wantAppend(1, 0, nil).Duplicate {
				t.Fatal("the retry was stored")
			}
			r.kill()
		}
	}
}
