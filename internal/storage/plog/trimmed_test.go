package plog

import (
	"slices"
	"strings"
	"testing"

	"sekali/batch"
)

// A round of writes is a little more than the least that a trim rolls.
const roundBatches, roundBatchBytes = 11, 100_000

func roundBatch() batch.View { return values(-1, -1, -1, 0, strings.Repeat("x", roundBatchBytes)) }

func largeSegments(o *Options) { o.Config.SegmentBytes = 1 << 30 }

// keepsOneRound fails unless the log starts at its last record, and holds no more than the round that wrote it.
func (r *rig) keepsOneRound(end int64) {
	r.t.Helper()
	const most = (roundBatches + 1) * roundBatchBytes
	if o := r.log.Offsets(); o.Start != end-1 || o.High != end || r.log.Size() > most {
		r.t.Fatalf("the log has %+v in %d bytes, want offset %d alone in at most %d", o, r.log.Size(), end-1, most)
	}
}

func TestATrimFreesWhatTheOneBeforeLeft(t *testing.T) {
	r := newRig(t, largeSegments)

	var end int64
	for range 4 {
		for range roundBatches {
			_, err := r.log.Append(in(roundBatch()))
			succeeds(t, err)
			end++
		}
		succeeds(t, r.sync())

		succeeds(t, r.log.DeleteBefore(end-1))
		r.ticks(4)
		r.keepsOneRound(end)
	}

	left := r.stored()
	for how, restart := range restarts {
		restart(r)
		if r.keepsOneRound(end); len(left) != 1 || !slices.Equal(r.stored(), left) {
			t.Fatalf("after %s the last record is not as it was", how)
		}
	}
}

func TestAFollowerFreesWhatItsLeaderHasTrimmed(t *testing.T) {
	r := newRig(t, largeSegments, replicated)
	succeeds(t, r.log.Follow(1))

	var h history
	for range 4 {
		from := h.end()
		for range roundBatches {
			h = h.add(1, roundBatch())
		}
		succeeds(t, r.log.Replicate(1, h.bytes(from)))
		r.commitAll()

		r.log.FollowStart(1, h.end()-1)
		r.ticks(4)
		r.keepsOneRound(h.end())
	}
}

func TestTrimsOfASmallLogMakeNoFiles(t *testing.T) {
	r := newRig(t, largeSegments)
	for i := range int32(5) {
		_, err := r.p(1, 0, 2*i, 2)
		succeeds(t, err)
		succeeds(t, r.log.DeleteBefore(int64(2*i+1)))
		r.ticks(2)
	}

	if len(r.ev.rolled) > 0 {
		t.Errorf("new segments begin at %d", r.ev.rolled)
	}
}
