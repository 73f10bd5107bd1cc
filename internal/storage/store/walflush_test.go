package store

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/wal"
	"sekali/internal/vfs"
)

// heldClock stands still until a test moves it, and the store takes it for a real one.
type heldClock struct {
	clock.Clock
	pauseEnds *atomic.Int64 // of the latest timer that is as long as a checkpoint's pause
}

func (c heldClock) AfterFunc(d time.Duration, fn func()) clock.Timer {
	ends, timer := c.Mono()+d, c.Clock.AfterFunc(d, fn)
	if d == walPause {
		c.pauseEnds.Store(int64(ends))
	}
	return timer
}

const (
	pacedRing       = 256 * wal.BlockBytes
	pacedPartitions = 4
)

// pacedNode is a store whose checkpoints run in the background, and whose rounds each take one block of the ring.
type pacedNode struct {
	*node
	t      *testing.T
	mem    *vfs.Mem
	faults *vfs.Injector
	count  int // of the values so far

	pauseEnds atomic.Int64
}

func pacedValue(i int) string { return fmt.Sprint(i, strings.Repeat("x", wal.BlockBytes-200)) }

// startPaced returns during the first pause of the first checkpoint.
func startPaced(t *testing.T) *pacedNode {
	n := &pacedNode{t: t, mem: vfs.NewMem()}
	n.faults = vfs.Inject(n.mem)
	n.node = mustStart(t, n.faults, func(c *Config) {
		c.WAL, c.WALBytes, c.Clock = true, pacedRing, heldClock{c.Clock, &n.pauseEnds}
	})
	n.create(t, "t", pacedPartitions, nil)
	for n.s.WAL().Used < pacedRing/2 {
		n.write()
	}
	if !n.paused() {
		t.Fatal("the checkpoint ended without a pause")
	}
	return n
}

func (n *pacedNode) write() {
	_, err := putDurable(log(n.t, n.node, "t", int32(n.count%pacedPartitions)), oneBatch(-1, 0, pacedValue(n.count)))
	ok(n.t, err)
	n.count++
}

// paused waits until the checkpoint waits for the ring or the clock, or has ended.
func (n *pacedNode) paused() bool {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Microsecond) {
		st := n.s.WAL()
		if st.Checkpoints > 0 {
			return false
		}
		if n.s.wal.resumeAt.Load() > st.Used && n.pauseEnds.Load() > int64(n.clk.Mono()) {
			return true
		}
	}
	n.t.Fatal("the checkpoint neither pauses nor ends")
	return false
}

// survivesPowerCut ends the node.
func (n *pacedNode) survivesPowerCut() {
	after := n.mem.Crash(vfs.CrashPlan{})
	_ = n.close() // of a dead process
	next := mustStart(n.t, after, nil)
	defer mustClose(n.t, next)
	found := 0
	for p := range pacedPartitions {
		for i, v := range readAll(log(n.t, next, "t", int32(p))) {
			if found++; v != pacedValue(i*pacedPartitions+p) {
				n.t.Fatalf("partition %d has %.10s at offset %d", p, v, i)
			}
		}
	}
	equal(n.t, "values", found, n.count)
}

func TestCheckpointKeepsPaceWithTheRing(t *testing.T) {
	n := startPaced(t)
	pieces := n.faults.Add(vfs.Rule{Op: "startwriteback"})
	began := n.count
	for n.paused() {
		if used := n.s.WAL().Used; used >= pacedRing*7/8 {
			t.Fatalf("it pauses with %d bytes in the ring", used)
		}
		before := pieces.Hits()
		n.write()
		if n.paused() && pieces.Hits()-before > 3 {
			t.Fatalf("%d writes of the checkpoint after one round", pieces.Hits()-before)
		}
	}
	if rounds := n.count - began; rounds < 32 {
		t.Errorf("the checkpoint lasted for %d rounds", rounds)
	}
	equal(t, "rounds without room", n.s.WAL().Full, 0)
	n.survivesPowerCut()
}

// Nearly half of the ring has to be written, in pieces of a 64th.
func TestCheckpointOfAnIdleRingEnds(t *testing.T) {
	n, pauses := startPaced(t), 0
	for ; n.paused(); pauses++ {
		n.clk.Advance(walPause)
	}
	equal(t, "pauses", pauses, 31)
	equal(t, "bytes left in the ring", n.s.WAL().Used, 0)
	n.survivesPowerCut()
}

func TestCheckpointPiecesFollowTheRounds(t *testing.T) {
	t.Parallel()
	n := mustStart(t, vfs.NewMem(), withRing(16<<10))
	defer mustClose(t, n)
	w := &n.s.wal
	for round, want := range map[int64]int64{100: walPieceMin, 32 << 10: 512 << 10, 4 << 20: 1 << 20} {
		w.roundBytes.Store(round)
		equal(t, fmt.Sprint("piece after rounds of ", round), w.newPace(w.ring.Load()).piece, want)
	}
}

func TestPowerCutDuringACheckpoint(t *testing.T) {
	for rounds, ended := 0, false; !ended; rounds += 7 {
		n := startPaced(t)
		for i := 0; i < rounds && n.paused(); i++ {
			n.write()
		}
		ended = !n.paused()
		n.survivesPowerCut()
	}
}
