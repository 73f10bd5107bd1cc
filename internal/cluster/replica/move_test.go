package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

const mib = 1 << 20

func moveRate(rate int64) func(*Config) {
	return func(c *Config) { c.MoveRate = func() int64 { return rate } }
}

// reassign asks through any running node; without ids it cancels.
func (w *world) reassign(tp TP, ids ...int32) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	n := w.nodes[slices.IndexFunc(w.nodes[:], func(n *node) bool { return n != nil })]
	return n.Reassign(ctx, []cluster.Reassignment{{TP: tp, Replicas: ids}})[0]
}

func (w *world) awaitMoves() time.Duration {
	w.t.Helper()
	took := w.until("the moves end", 2*time.Minute, func() bool { return w.view().Census().Reassigning == 0 })
	w.sleep(50 * ms)
	return took
}

// place leaves a partition on these nodes, with so many bytes.
func (w *world) place(tp TP, bytes int, ids ...int32) {
	w.t.Helper()
	ok(w.t, w.reassign(tp, ids...))
	w.awaitMoves()
	for ; bytes > 0; bytes -= mib / 4 {
		w.await(w.append(w.view().Partition(tp).Leader, tp, records(-1, 0, 0, strings.Repeat("x", mib/8))), nil)
	}
	w.sleep(time.Second) // a follower that lacks only the last moment's batches is not throttled
}

// files lists what a node's data directory has of a topic.
func (w *world) files(id int32, topic string) []string {
	names, err := w.disks[id].ReadDir(dataDir)
	ok(w.t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, topic+"-") })
}

func (w *world) set(key, value string) {
	_, err := w.meta.Txn(context.Background(), nil, []meta.Op{{Key: key, Value: []byte(value)}})
	ok(w.t, err)
}

func between(t *testing.T, what string, got, least, most time.Duration) {
	t.Helper()
	if got < least || got > most {
		t.Fatalf("%s: %v, want %v to %v", what, got, least, most)
	}
}

func TestMoveKeepsItsRateAndRemovesTheOldCopy(t *testing.T) {
	for name, c := range map[string]struct{ size, seeds int }{"batches": {4*mib - mib/4, 0}, "image": {5 * mib, 1}} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.place(w.tp, c.size, 1, 2)
				epoch := w.key().LeaderEpoch
				ok(t, w.reassign(w.tp, 3, 2))
				w.sleep(8 * time.Second)
				between(t, "an acknowledgement", w.await(w.send(1, "meanwhile"), nil), 0, 5*ms)
				equal(t, "leader epoch", w.key().LeaderEpoch, epoch)
				lag := w.nodes[1].m.Lags()[1]
				if lag.Node != 3 || lag.Left < lag.Size/8 || lag.Left > lag.Size*7/8 {
					t.Fatalf("progress: %+v", lag)
				}
				whole := time.Duration(c.size) * time.Second / (mib / 4)
				between(t, "the move", 8*time.Second+w.awaitMoves(), whole*2/3, whole*5/4)
				equal(t, "seeds", w.total(seeds), int64(c.seeds))
				w.awaitLeader(3)
				w.sleep(2 * time.Second)
				equal(t, "left on node 1", w.files(1, "pay"), []string{})
			}, moveRate(mib/4))
		})
	}
}

func TestKafkasThrottlesReplaceTheDefaultRate(t *testing.T) {
	for side, c := range map[string]struct{ node, listed string }{"leader": {"1", "0:1,0:2"}, "follower": {"3", "*"}} {
		t.Run(side, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				rate := func(n int) {
					w.set("config/broker/"+c.node, fmt.Sprintf(`{"%s.replication.throttled.rate":"%d"}`, side, n))
				}
				w.place(w.tp, 5*mib, 1, 2)
				w.set("config/topic/pay", fmt.Sprintf(`{"%s.replication.throttled.replicas":%q}`, side, c.listed))
				rate(1000)
				ok(t, w.reassign(w.tp, 1, 3))
				w.sleep(time.Minute)
				if sent := w.nodes[1].m.Stats().SeedBytesSent; sent > 60_000+2*seedChunk {
					t.Fatalf("%d bytes were sent in a minute", sent)
				}
				rate(5 * mib)
				between(t, "at the raised rate", w.awaitMoves(), 800*ms, 1500*ms)
			}, moveRate(mib))
		})
	}
}

func TestLeadersShareTheReceiversRate(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other := w.create("other", 1, nil)[0]
		w.place(w.tp, 5*mib, 1)
		w.place(other, 5*mib, 2)
		ok(t, errors.Join(w.reassign(w.tp, 3), w.reassign(other, 3)))
		between(t, "both moves", w.awaitMoves(), 9*time.Second, 12*time.Second)
	}, moveRate(mib))
}

func TestMoveEndsUnderWritesAboveItsRate(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.place(w.tp, 3*mib, 1, 2)
		ok(t, w.reassign(w.tp, 1, 2, 3))
		for began := time.Now(); w.key().Reassigning(); w.sleep(100 * ms) {
			w.produce(1, strings.Repeat("x", mib/8))
			between(t, "the move so far", time.Since(began), 0, 5*time.Second)
		}
	}, moveRate(mib))
}

func TestMoveWhileSourceAndTargetAreKilled(t *testing.T) {
	var finished, canceled atomic.Int32
	for seed := range uint64(8) {
		inWorld(t, func(t *testing.T, w *world) {
			rng := rand.New(rand.NewPCG(seed, 1))
			w.segments(mib)
			w.place(w.tp, []int{mib * 3 / 2, mib * 9 / 2}[seed%2], 1, 2)
			ok(t, w.reassign(w.tp, 3, 2))
			for _, id := range [][]int32{{1, 3}, {3, 1}}[seed/2%2] {
				w.sleep(time.Duration(rng.IntN(700)) * ms)
				if leader := w.key().Leader; leader > 0 && w.nodes[leader].m.Leader(w.tp) != nil {
					w.send(leader, fmt.Sprint("before the kill of ", id))
				}
				w.sleep(time.Duration(rng.IntN(3)) * ms)
				w.kill(id, vfs.CrashPlan{})
				w.start(id)
			}
			if seed >= 4 && w.reassign(w.tp) == nil {
				canceled.Add(1)
			} else {
				finished.Add(1)
			}
			w.awaitMoves()
			w.converge()
			equal(t, "replicas", len(w.key().Replicas), 2)
			w.sleep(2 * time.Second)
			for _, id := range []int32{1, 3} {
				equal(t, fmt.Sprint("node ", id, " has files"), len(w.files(id, "small")) > 0, w.key().HasReplica(id))
			}
		}, moveRate(2*mib))
	}
	if finished.Load() == 0 || canceled.Load() == 0 {
		t.Errorf("%d moves finished and %d were canceled", finished.Load(), canceled.Load())
	}
}

func TestOldCopyStaysUntilItsNodeSeesTheMove(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.isolate(3)
		w.awaitISR(1, 2)
		ok(t, w.reassign(w.tp, 1, 2))
		w.awaitMoves() // the last step raises the leader epoch, which fails a write in flight
		w.produce(w.key().Leader, "b")
		w.sleep(10 * time.Second)
		equal(t, "while cut off", w.files(3, "pay"), []string{"pay-0"})
		w.kill(3)
		w.heal()
		w.start(3)
		w.sleep(3 * time.Second)
		equal(t, "after its start", w.files(3, "pay"), []string{})
		_, err := w.nodes[3].store.Partition(store.TP{Topic: "pay"})
		equal(t, "not hosted", errors.Is(err, store.ErrNotHosted) && !errors.Is(err, store.ErrPending), true)
		for range 5 { // it comes and goes faster than its disk
			ok(t, errors.Join(w.reassign(w.tp, 1, 2, 3), w.reassign(w.tp, 1, 2)))
		}
		ok(t, w.reassign(w.tp, 3, 1, 2))
		w.awaitMoves()
	})
}
