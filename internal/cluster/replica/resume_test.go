package replica

import (
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/cluster/peer"
)

// resuming restarts all nodes with these waits.
func (w *world) resuming(waits ...time.Duration) {
	copy(w.resumeAfter[1:], waits)
	w.segments(1 << 20)
	w.crashAll()
	w.refill()
}

func (w *world) wantResumption(want bool) {
	w.t.Helper()
	w.start(1)
	w.start(2)
	w.sleep(59 * time.Second)
	equal(w.t, "leader before the wait is over", w.key().Leader, cluster.NoNode)
	w.sleep(15 * time.Second)
	equal(w.t, "resumed", w.key().Leader != cluster.NoNode, want)
}

func TestTwoOfThreeResume(t *testing.T) {
	for name, before := range map[string]func(*world){
		"sound disks":        func(*world) {},
		"the third is stale": func(w *world) { w.kill(3); w.awaitISR(1, 2); w.recent(2) },
		"one disk forgets":   func(w *world) { old := w.snapshot(1); w.recent(2); w.restore(1, old) },
		"a write is torn on both": func(w *world) {
			w.crashAll()
			w.blank(1, 2)
			w.blank(2, 2)
			w.forget(2, 3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(_ *testing.T, w *world) {
				w.resuming(time.Second, time.Second, time.Minute)
				w.recent(4)
				before(w)
				w.crashAll()
				clear(w.receipts[:])
				w.wantResumption(true)
				w.produce(w.key().Leader, "without the third")
			}, healing)
		})
	}
}

func TestWaitBeforeTheStartCounts(t *testing.T) {
	for third, want := range map[time.Duration]bool{time.Minute: true, 2 * time.Minute: false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.resuming(time.Minute, time.Minute, third)
			w.recent(4)
			w.crashAll()
			clear(w.receipts[:])
			w.missing = map[int32]time.Duration{3: time.Minute}
			w.start(1)
			w.start(2)
			w.sleep(10 * time.Second)
			equal(t, "resumed at once", w.key().Leader != cluster.NoNode, want)
			w.sleep(time.Minute)
			w.produce(w.key().Leader, "without the third")
		}, healing)
	}
}

func TestMissingNodeThatIsHeardIsAwaitedAnew(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.resuming(time.Minute, time.Minute, time.Minute)
		w.recent(4)
		w.crashAll()
		clear(w.receipts[:])
		w.missing = map[int32]time.Duration{3: time.Minute}
		for _, n := range []*node{w.start(1), w.start(2)} {
			n.Heartbeat(3, &peer.Heartbeat{})
		}
		w.sleep(55 * time.Second)
		equal(t, "leader before the wait is over", w.key().Leader, cluster.NoNode)
		w.sleep(20 * time.Second)
		w.produce(w.key().Leader, "without the third")
	}, healing)
}

func TestThirdKeepsWhatTwoDisksForgot(t *testing.T) {
	for _, rebooted := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			w.resuming(time.Minute, time.Minute, time.Minute)
			w.recent(2)
			first, second := w.snapshot(1), w.snapshot(2)
			w.recent(2)
			w.restore(1, first)
			w.disks[2] = second
			var kept []string
			if rebooted { // otherwise the receipts show the loss
				clear(w.receipts[:])
				w.forget(2, 3)
				kept = []string{"2 to 3"}
			}
			w.wantResumption(rebooted)
			w.refill()
			equal(t, "kept", w.keptOn(3), kept)
		}, healing)
	}
}

func TestAnyNodeCanAskForTheEndlessWait(t *testing.T) {
	inWorld(t, func(_ *testing.T, w *world) {
		w.resuming(time.Second, time.Second, 0)
		w.crashAll()
		clear(w.receipts[:])
		w.wantResumption(false)
	}, healing)
}

func TestOneMemberGoesOnOnlyByItsReceipt(t *testing.T) {
	for _, event := range []string{"kill", "reboot", "rollback"} {
		inWorld(t, func(t *testing.T, w *world) {
			w.resuming(time.Second, time.Second, time.Second)
			w.kill(2)
			w.awaitISR(1, 3)
			old := w.snapshot(1)
			w.recent(2)
			switch w.crashAll(); event {
			case "reboot":
				w.receipts[1] = nil
			case "rollback":
				w.restore(1, old)
			}
			w.start(1)
			w.start(2)
			w.sleep(20 * time.Second)
			equal(t, "node 1 leads after a "+event, w.key().Leader == 1, event == "kill")
		}, healing)
	}
}
