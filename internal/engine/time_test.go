package engine

import (
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/group"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

func TestOffsetsAndTransactionalIDsOutlastAStartWithAWrongClock(t *testing.T) {
	const day = 24 * time.Hour
	m, week := vfs.NewMem(), func(c *Config) {
		c.Txns.IDExpireMs, c.Txns.Inline, c.Groups.Inline = 7*day.Milliseconds(), true, true
		c.Groups.RetainCheckMs = day.Milliseconds() / 4
	}
	w := start(t, m, week)
	w.ensure()
	tp := w.topic("a", 1)[0]
	first := w.init("x")
	if code, _ := w.commit(group.CommitIn{Member: group.Member{Group: "g"}, Version: 9, PID: -1, Epoch: -1,
		RetainMs: 7 * day.Milliseconds(), // only an offset with a retention of its own expires
		TPs:      []group.TP{group.TP(tp)}, Offsets: []group.Offset{{LeaderEpoch: -1}}}); code != nil {
		t.Fatal(code)
	}
	w.stop()

	w = start(t, m, week, func(c *store.Config) { c.Clock.(*clock.Sim).SetWall(c.Clock.Wall() + 30*day.Milliseconds()) })
	offsetAfter := func(d time.Duration) int64 {
		w.clk.Advance(d)
		w.e.Tick()
		owner, _ := w.e.OffsetsTP("g")
		w.flushed(owner)
		at, _ := w.committed("g", tp)
		return at
	}
	if at := offsetAfter(6 * day); at != 0 {
		t.Errorf("after six days the offset is %d", at)
	}
	if again := w.init("x"); again.PID != first.PID {
		t.Errorf("after six days the producer is %+v, it was %+v", again, first)
	}
	for range 100 { // the tombstone counts once it is durable
		if offsetAfter(2*day) == -1 {
			return
		}
	}
	t.Error("the offset never expires")
}

func TestOffsetsAndTransactionalIDsExpireAcrossRestarts(t *testing.T) {
	const day = 24 * time.Hour
	m, week := vfs.NewMem(), func(c *Config) {
		c.Txns.IDExpireMs, c.Txns.Inline, c.Groups.Inline = 7*day.Milliseconds(), true, true
		c.Groups.RetainCheckMs = day.Milliseconds()
	}
	w := start(t, m, week)
	w.ensure()
	tp := w.topic("a", 1)[0]
	first := w.init("x")
	if code, _ := w.commit(group.CommitIn{Member: group.Member{Group: "g"}, Version: 9, PID: -1, Epoch: -1,
		RetainMs: 7 * day.Milliseconds(), // only an offset with a retention of its own expires
		TPs:      []group.TP{group.TP(tp)}, Offsets: []group.Offset{{LeaderEpoch: -1}}}); code != nil {
		t.Fatal(code)
	}
	for range 16 {
		w.clk.Advance(day / 2)
		w.e.Tick()
		w.stop()
		passed := w.clk.Mono()
		w = start(t, m, week, func(c *store.Config) { c.Clock.(*clock.Sim).Advance(passed) })
	}
	if at, _ := w.committed("g", tp); at != -1 {
		t.Errorf("after eight days the offset is %d", at)
	}
	if again := w.init("x"); again.PID == first.PID {
		t.Errorf("after eight days the producer is still %+v", again)
	}
}
