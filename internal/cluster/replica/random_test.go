package replica

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/vfs"
)

var randomRuns = flag.Uint64("replica.runs", 6, "how many histories TestRandomFaults plays")

// TestRandomFaults writes to whoever takes itself for the leader, through any faults but the loss of the last copies.
func TestRandomFaults(t *testing.T) {
	for seed := range *randomRuns {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				r := rand.New(rand.NewPCG(seed, 0))
				w.segments(1024)
				for i := range 150 {
					for id, n := range w.nodes {
						if n != nil && n.m.Leader(w.tp) != nil {
							w.send(int32(id), fmt.Sprint(i, "@", id))
						}
					}
					if r.IntN(3) == 0 {
						w.randomFault(r, 1+r.Int32N(3), 1+r.Int32N(3))
					}
					w.sleep([]time.Duration{0, ms, 3 * ms, 30 * ms, 300 * ms, time.Second}[r.IntN(6)])
				}
				w.refill()
				leader := w.key().Leader
				w.awaitLeader(leader)
				w.produce(leader, "last")
				for id := int32(1); id <= 3; id++ { // a deposed leader may have deleted more than its successor
					w.await(w.deleteBefore(leader, w.log(id, w.tp).Offsets().Start), nil)
				}
			})
		})
	}
}

func (w *world) randomFault(r *rand.Rand, id, other int32) {
	n := w.nodes[id]
	if n == nil {
		w.start(id)
		return
	}
	switch key := w.key(); r.IntN(15) {
	case 0:
		w.kill(id)
	case 1:
		w.kill(id, vfs.CrashPlan{Seed: r.Uint64(), KeepUnsynced: r.IntN(101), Garble: true})
	case 2:
		if w.kill(id); len(key.ISR) == 3 && key.Leader != id && w.nodes[id%3+1] != nil && w.nodes[(id+1)%3+1] != nil {
			w.disks[id] = vfs.NewMem()
			w.refill()
		}
	case 3:
		w.isolate(id)
	case 4:
		w.net.Cut(id, id%3+1)
	case 5:
		w.net.Reset(id, id%3+1)
	case 6:
		w.net.Delay(id, other, time.Duration(r.IntN(40))*ms)
	case 7:
		n.inbound.set(true)
	case 8:
		w.proposals.set(true)
	case 9:
		n.fs.Add(vfs.Rule{Op: "datasync", Match: "*.log", Nth: 1, Err: syscall.EIO})
	case 10:
		n.Resign(w.tp, key.LeaderEpoch, cluster.Unable, nil)
	case 11:
		if l := n.m.Leader(w.tp); l != nil {
			_ = l.Log.DeleteBefore(r.Int64N(l.Log.Offsets().High/2 + 1)) // fails if it is deposed or offline
		}
	default:
		w.heal()
	}
}
