package plog

import (
	"errors"
	"slices"
	"testing"

	"sekali/batch"
)

func TestIntactUntilStopsAtEachDiscardedOffset(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentBytes = 400 })
	discard := func() {
		end := r.log.Offsets().End
		lost := batch.AppendEmpty(nil, end, end+1, r.log.Epoch())
		succeeds(t, errors.Join(r.log.AppendAsFollower(lost), r.sync()))
	}
	stopsAt := func(want ...int64) {
		t.Helper()
		var got []int64
		for at := int64(0); at < r.log.Offsets().High; at++ {
			if to := r.log.IntactUntil(at); to == at {
				got = append(got, at)
			} else {
				at = to - 1
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("it stops at %v, want %v", got, want)
		}
	}
	r.sparse("rrefrrrrrr")
	stopsAt()
	discard()
	r.sparse("re")
	discard()
	stopsAt(30, 31, 38, 39)
	r.restart()
	stopsAt(30, 31, 38, 39)
	if to := r.log.IntactUntil(0); to != 30 {
		t.Errorf("segments are walked again: one call reaches %d", to)
	}
}
