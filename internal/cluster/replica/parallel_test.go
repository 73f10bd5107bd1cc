package replica

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestSpreadCallsAPrefixOnce(t *testing.T) {
	for _, cost := range []int{0, gatheredMax} {
		for _, stop := range []int{0, 40, 999} {
			calls := make([]atomic.Int32, 1000)
			n := spread(len(calls), cost, func(i int) bool { calls[i].Add(1); return i < stop })
			equal(t, "it goes on until it is stopped", n > stop, true)
			for i := range calls {
				equal(t, "calls", int(calls[i].Load()), max(0, min(1, n-i)))
			}
		}
	}
}

// stall holds a node's manager until the returned function is called, so that one pass finds all that came meanwhile.
func (w *world) stall(id int32) func() {
	resume := make(chan struct{})
	w.nodes[id].m.call(func() { <-resume })
	w.sleep(ms)
	return func() { close(resume); w.sleep(ms) }
}

// The followers each find several messages for many partitions at once, and one of them has no space for them.
func TestOnePassMovesManyPartitions(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		tps := w.create("wide", 40, nil)
		disk := w.disks[3]
		disk.SetCapacity(disk.Used() + 1<<20)
		resume2, resume3 := w.stall(2), w.stall(3)
		var sent []*receipt
		for seq, size := range []int{10, gatheredMax / 32, 1000} {
			resume1 := w.stall(1)
			for _, tp := range tps {
				sent = append(sent, w.append(1, tp, records(7, int32(seq), 0, strings.Repeat("x", size))))
			}
			resume1()
		}
		resume2()
		resume3()
		stored := map[int32]int{}
		for _, tp := range tps {
			for id := int32(2); id <= 3; id++ {
				stored[id] += int(w.log(id, tp).Offsets().End)
			}
		}
		equal(t, "records on the follower with space", stored[2], len(sent))
		equal(t, "the full follower lacks some", stored[3] < len(sent), true)
		disk.SetCapacity(1 << 40)
		w.sleep(5 * time.Second)
		for _, r := range sent {
			w.await(r, nil)
		}
		w.converge()
	})
}
