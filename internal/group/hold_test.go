package group

import "testing"

func TestTheOffsetsOfAGroupWithTheHoldDoNotExpire(t *testing.T) {
	cfg := testConfig()
	cfg.RetainMs = day.Milliseconds()
	holds := true
	cfg.Holds = func(string) bool { return holds }
	w := newWorld(t, cfg)
	w.topics.set("orders", 1, 4)

	in := plain("g", 0, 5)
	in.RetainMs = 1000
	w.mustCommit(in)
	w.pass(30 * day)
	if g := w.group("g"); g == nil || len(g.offsets.live) != 1 || g.idleMs() != 0 {
		t.Fatalf("the group has expired, or could be pruned: %+v", g)
	}

	holds = false
	w.pass(day)
	if w.group("g") != nil {
		t.Error("the group outlives its hold")
	}
}

func TestAGroupWithTheHoldStaysWithoutOffsets(t *testing.T) {
	cfg := testConfig()
	cfg.Holds = func(string) bool { return true }
	w := newWorld(t, cfg)
	w.topics.set("orders", 1, 4)

	w.stableGroup("orders")
	w.leaveAll()
	w.pass(day)
	w.restart()
	if g := w.group("g"); g == nil || g.summary().Assigns {
		t.Errorf("the subscriber is forgotten: %+v", g)
	}
}
