package plog

import (
	"testing"
	"time"
)

const yearMs = 365 * 24 * 60 * 60 * 1000

func TestTimestampsInNanosecondsRollByAge(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Config.SegmentMs = time.Hour.Milliseconds() })
	r.put(at(testWall, "in milliseconds"))
	for range 10 {
		r.put(at(r.clk.Wall()*1_000_000, "in nanoseconds"))
		r.ticks(1)
	}
	if len(r.ev.rolled) > 0 {
		t.Fatalf("rolled at %v within ten seconds", r.ev.rolled)
	}

	r.clk.Advance(time.Hour)
	r.ticks(2)
	if len(r.ev.rolled) != 1 {
		t.Errorf("rolled at %v after an hour, want once", r.ev.rolled)
	}
}

func TestARecordFromTheFutureExpiresByItsArrival(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.Config.SegmentMs, o.Config.Delete, o.Config.RetainMs = 500, true, time.Minute.Milliseconds()
	})
	r.put(at(testWall+yearMs, "ahead"))

	if r.ticks(30); r.log.Offsets().Start != 0 {
		t.Fatal("the record is deleted before its retention has passed")
	}
	if r.ticks(90); r.log.Offsets().Start != 1 {
		t.Error("the record has outlasted its retention")
	}
}

func TestARecordFromTheFutureDoesNotPutCompactionOff(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.Config.SegmentMs, o.Config.Compact, o.Config.CompactLagMaxMs = 500, true, time.Minute.Milliseconds()
	})
	r.put(at(testWall+yearMs, "ahead"))

	if r.ticks(30); r.log.Dirt(r.clk.Wall()).Late {
		t.Fatal("compaction is late before max.compaction.lag.ms has passed")
	}
	if r.ticks(90); !r.log.Dirt(r.clk.Wall()).Late {
		t.Error("compaction is not due after max.compaction.lag.ms")
	}
}
