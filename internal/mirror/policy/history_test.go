package policy

import (
	"math"
	"testing"
	"time"
)

func TestOvertakenResponseEndsNoPeriod(t *testing.T) {
	short, long := Settings{"delete.retention.ms": "1000"}, Settings{"delete.retention.ms": "9000"}
	early := time.Now().Add(-time.Second)

	h, _ := History{}.Observe(short, time.Now())
	h, added := h.Observe(long, early)
	if retention, _ := h.Since(math.MaxInt64); retention != time.Second || !added {
		t.Errorf("after an earlier request, %v is in force: %+v", retention, h)
	}

	h, added = h.Observe(long, time.Now().Add(time.Millisecond))
	if retention, _ := h.Since(math.MaxInt64); retention != 9*time.Second || added {
		t.Errorf("after a later request, %v is in force: %+v", retention, h)
	}
	if retention, _ := h.Since(early.UnixMilli()); retention != time.Second {
		t.Errorf("the past has %v: %+v", retention, h)
	}
}

func TestForgetKeepsThatATopicWasCompacted(t *testing.T) {
	h := History{
		{DeleteRetentionMs: 1, Compacted: true, Until: 10},
		{DeleteRetentionMs: 2, Compacted: true, Until: 20},
		{DeleteRetentionMs: 3, Until: 30},
		{DeleteRetentionMs: 4, Until: 40},
		{DeleteRetentionMs: 5},
	}.Forget(35)

	retention, compacted := h.Since(35)
	if len(h) != 3 || !h.EverCompacted() || compacted || retention != 4*time.Millisecond {
		t.Errorf("%+v", h)
	}
}
