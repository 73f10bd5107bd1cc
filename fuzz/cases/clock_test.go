package cases

import (
	"testing"
	"time"
)

// jump moves the wall clock alone, as a wrong time server does.
func (m *inMemory) jump(d time.Duration) { m.sim.SetWall(m.sim.Wall() + d.Milliseconds()) }

// The wall clock jumps by days, ahead and back: nothing expires, nothing is aborted early or kept for ever. It runs in
// memory at every size: no test moves the clock of the machine.
func TestClockJumps(t *testing.T) {
	set := fewJournals()
	set["connections.max.idle.ms"], set["offsets.retention.check.interval.ms"] = "86400000", "2000"
	m := newInMemory(t, options{settings: set})
	n := &node{engine: m, t: t, step: time.Second}
	n.start()
	t.Cleanup(n.stop)
	l := newLedger(n.rolling("clock", 1))
	n.alter("clock", "retention.ms", "86400000")
	w, aborts := n.writer(l), n.topic("aborts", 1)
	for range 10 {
		if acked, codes, err := w.burst(5, 3, 5*smallBatch); acked != 5 || err != nil {
			t.Fatalf("%d acknowledged, codes %v, %v", acked, codes, err)
		}
	}
	n.coordinator(0, "idle")
	if code := n.commitOffset("idle", l.p, 0); code != 0 {
		t.Fatalf("OffsetCommit: code %d", code)
	}
	for _, by := range []time.Duration{30 * 24 * time.Hour, -60 * 24 * time.Hour, 30 * 24 * time.Hour} {
		x := n.INITFor(txnV2, "clock", 20_000)
		x.must(aborts, 1)
		m.jump(by)
		n.pass(15 * time.Second)
		if n.stable(aborts) == n.high(aborts) {
			t.Errorf("by %v: a transaction of 20 s was ended within 15", by)
		}
		n.pass(10 * time.Second)
		n.decided(aborts)
		n.pass(5 * time.Second)
		n.settled("after "+by.String(), l)
		if l.start != 0 {
			t.Errorf("by %v: records up to %d expired", by, l.start)
		}
		if at, code := n.OF("idle", l.p, false); at != 0 || code != 0 {
			t.Errorf("by %v: the group is at %d, code %d", by, at, code)
		}
	}
	w.hangUp()
	m.jump(30 * 24 * time.Hour)
	n.pass(2 * time.Second) // it is seen
	m.sim.Advance(2 * time.Hour)
	if n.pass(10 * time.Second); n.logStart(l.p) != 0 {
		t.Errorf("records up to %d expired by a clock that stays wrong", n.logStart(l.p))
	}
	m.sim.Advance(21 * time.Hour) // and one more below, so that the connections are never idle for a day
	n.logStart(l.p)
	m.sim.Advance(time.Hour)
	n.until("what is a day old is removed", func() bool { return n.logStart(l.p) > 0 })
}
