package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

// joinMany lets members from..to-1 join group id and fails on any error.
func joinMany(w *world, id string, from, to int) {
	w.t.Helper()
	for i := from; i < to; i++ {
		in := joins(fmt.Sprintf("m%04d", i), "orders")
		in.Group = id
		if b := w.pulse(in); b.n != 1 || b.code != nil {
			w.t.Fatalf("join %d: %d responses, %v", i, b.n, b.code)
		}
	}
}

func TestOnlyLargeGroupsWaitForTheAssignmentInterval(t *testing.T) {
	w := newConsumerWorld(t)
	joinMany(w, "g", 0, 100)
	w.state(consumerReconciling)
	w.assigned(w.ok(w.pulse(joins("late", "orders")), 100))
	w.state(consumerAssigning)
	w.advance(999 * time.Millisecond)
	w.ok(w.pulse(beats("late", 100, nil)), 100)
	w.advance(time.Millisecond)
	w.ok(w.pulse(beats("late", 100, nil)), 101)
	w.state(consumerReconciling)

	w.ok(w.pulse(joins("later", "orders")), 101)
	w.sameAfterRestart()
	w.ok(w.pulse(beats("later", 101, nil)), 102)
}

// A member that drops a topic gives its partitions up at once, also while the target assignment is outdated.
func TestUnsubscribingDoesNotWaitForTheAssignmentInterval(t *testing.T) {
	cfg := testConfig()
	cfg.AssignAtOnceMax = 0
	w := newWorld(t, cfg)
	w.topics.set("orders", 1, 2)
	owned := w.assigned(w.ok(w.pulse(joins("a", "orders")), 1), 0, 1)
	w.assigned(w.ok(w.pulse(joins("b", "orders")), 1))
	in := beats("a", 1, owned)
	in.Topics = []string{}
	w.assigned(w.ok(w.pulse(in), 1))
	w.advance(time.Second)
	w.ok(w.pulse(beats("b", 1, nil)), 3)
	w.ok(w.pulse(beats("a", 1, []TP{})), 3)
	w.assigned(w.ok(w.pulse(beats("b", 3, nil)), 3), 0, 1)
}

// The joins of one interval must not add up to a target assignment that no batch holds.
func TestJoinsOfOneIntervalFitABatch(t *testing.T) {
	w := newConsumerWorld(t)
	w.j.most = 50_000
	id := strings.Repeat("g", 500)
	joinMany(w, id, 0, 400)
	w.advance(time.Second)
	joinMany(w, id, 400, 401)
	if st := w.group(id).consumer.state; st.targetEpoch != 401 || len(st.target) != 401 || w.j.refused != 0 {
		t.Fatalf("%d targets at epoch %d, %d batches rejected", len(st.target), st.targetEpoch, w.j.refused)
	}
}

func TestJoinAllocatesNoMoreInALargerGroup(t *testing.T) {
	w := newConsumerWorld(t)
	joined := 0
	bytesPerJoin := func(members int) uint64 {
		joinMany(w, "g", joined, members)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		joinMany(w, "g", members, 2*members)
		runtime.ReadMemStats(&after)
		joined = 2 * members
		return (after.TotalAlloc - before.TotalAlloc) / uint64(members)
	}
	if small, large := bytesPerJoin(200), bytesPerJoin(1600); large > 2*small {
		t.Fatalf("a join allocates %d bytes from 200 members on and %d from 1600 on", small, large)
	}
}
