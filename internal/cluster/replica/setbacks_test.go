package replica

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

func (w *world) awaitSetback(id int32) Setback {
	w.t.Helper()
	w.until("a setback", time.Minute, func() bool { return len(w.nodes[id].m.Setbacks()) > 0 })
	return w.nodes[id].m.Setbacks()[0]
}

func TestLeaderThatCannotSendAnImageHandsOver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.outrunNode3()
		w.await(w.deleteBefore(1, 6), nil)
		w.sleep(5 * time.Second)
		w.nodes[1].fs.Add(vfs.Rule{Op: "readat", Match: "*.snapshot", Err: syscall.EIO})
		w.start(3)
		if s := w.awaitSetback(1); s.Node != 3 || s.Partition != "small-0" || !errors.Is(s.Cause, syscall.EIO) {
			t.Fatalf("%+v", s)
		}
		w.until("the rebuild", time.Minute, func() bool { return len(w.key().ISR) == 3 })
		equal(t, "leader", w.key().Leader, 2)
		w.converge()
		equal(t, "setbacks", w.nodes[1].m.Setbacks(), nil)
	})
}

func TestFollowerThatRejectsEverythingSeldomMovesTheLeader(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.nodes[3].inbound.set(true)
		w.produce(1, "a")
		w.awaitISR(1, 2)
		f := w.nodes[3].m
		for range 120 {
			f.call(func() {
				f.storeFailed(f.partitions[w.tp], plog.ErrFollow)
				f.touch(f.partitions[w.tp])
			})
			w.sleep(5 * time.Second)
		}
		if n := w.total(func(s Stats) int64 { return s.Resignations }); n < 2 || n > 14 {
			t.Errorf("%d resignations in ten minutes", n)
		}
		equal(t, "cause", w.awaitSetback(w.key().Leader).Cause, errInvalid)
		equal(t, "ISR", w.key().ISR, []int32{1, 2})
	})
}

// moveUnderRetention begins to add node 3 to a log that keeps 5 MiB, and writes 1 MiB a second until done.
func (w *world) moveUnderRetention(limit time.Duration, done func() bool) {
	w.segments(mib, "retention.bytes", fmt.Sprint(5*mib))
	w.place(w.tp, 5*mib, 1, 2)
	ok(w.t, w.reassign(w.tp, 1, 2, 3))
	for began := time.Now(); !done(); w.sleep(125 * ms) {
		w.produce(1, strings.Repeat("x", mib/16))
		between(w.t, "the move so far", time.Since(began), 0, limit)
	}
}

func TestThrottledMoveStaysAheadOfRetention(t *testing.T) {
	for _, c := range []struct{ rate, imagesMax int64 }{{300 << 10, 1}, {100 << 10, 2}} {
		inWorld(t, func(t *testing.T, w *world) {
			w.moveUnderRetention(time.Minute, func() bool { return !w.key().Reassigning() })
			if n := w.total(seeds); n > c.imagesMax {
				t.Errorf("%d images at %d bytes a second", n, c.rate)
			}
		}, moveRate(c.rate))
	}
}

func TestMoveThatRetentionOvertakesIsReported(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.nodes[3].fs.Add(vfs.Rule{Op: "writeat", Match: dataDir + "/*-future/*.log", Nth: 1, Delay: 10 * time.Second})
		w.nodes[3].noTicks.Store(true)
		w.moveUnderRetention(25*time.Second, func() bool { return w.nodes[1].m.Setbacks() != nil })
		equal(t, "setback", w.awaitSetback(1), Setback{Partition: "small-0", Node: 3})
		w.awaitMoves()
		equal(t, "setbacks afterwards", w.nodes[1].m.Setbacks(), nil)
	}, moveRate(mib))
}
