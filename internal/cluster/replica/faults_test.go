package replica

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"sekali/internal/base/buf"
	"sekali/internal/cluster/peer"
	"sekali/internal/storage/plog"
)

func TestFullLeaderHandsOver(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.produce(1, "a")
		w.fill(1)
		w.await(w.send(1, "b"), plog.ErrFull)
		w.awaitLeader(2)
		w.produce(2, "b")
	})
}

// Every message so far arrives again, in any order, after each change of leader.
func TestLateAndRepeatedMessagesChangeNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		type sent struct {
			from, to int32
			frame    []byte
		}
		var mu sync.Mutex
		var all []sent
		w.net.Filter(func(from, to int32, m peer.Message) time.Duration {
			if _, is := m.(*peer.Replication); is {
				frame, err := peer.Encode(m)
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				all = append(all, sent{from, to, frame})
			}
			return 0
		})
		rng, pool := rand.New(rand.NewPCG(1, 2)), buf.New(16<<20)
		for _, id := range []int32{2, 1, 2} {
			w.moveTo(id)
			w.awaitISR(1, 2, 3)
			w.produce(id, "a", "b")
			w.sleep(100 * ms)
			w.net.Isolate(id)
			uncopied := w.send(id, "c")
			mu.Lock()
			again := all
			mu.Unlock()
			for _, i := range rng.Perm(len(again)) {
				m, err := peer.Decode(bytes.NewReader(again[i].frame), pool)
				ok(t, err)
				w.nodes[again[i].to].m.Receive(again[i].from, m.(*peer.Replication))
			}
			w.sleep(10 * ms)
			equal(t, "pending in spite of old acknowledgements", uncopied.pending(), true)
			w.net.HealAll()
			w.await(uncopied, nil)
		}
	})
}
