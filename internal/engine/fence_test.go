package engine

import (
	"errors"
	"testing"

	"sekali/batch"
)

// A fence forgets idle producers, and the next verification keeps their old markers out again.
func TestFenceForgetsIdleProducers(t *testing.T) {
	inPair(t, nil, func(t *testing.T, a, _ *replicaNode) {
		a.lead(1)
		f := a.e.cluster.fences[partitionKey{a.tp().ID, 0}]
		marker := batch.Marker{PID: 0, Commit: true}
		_, err := f.write(a.e, marker, 10)
		noError(t, err)
		if f.admit(0, 10, 0) {
			t.Fatal("a verification at the decision's offset counts")
		}
		now := a.e.clk.Mono()
		for pid := int64(1); pid < fenceSweepMin; pid++ {
			f.admit(pid, 20, now)
		}
		now += fenceIdle
		f.admit(1, 21, now)
		if f.admit(fenceSweepMin, 22, now); len(f.producers) != 2 {
			t.Fatalf("%d producers are remembered, want the two active ones", len(f.producers))
		}
		if !f.admit(0, 30, now) {
			t.Fatal("the next transaction is rejected")
		}
		if _, err := f.write(a.e, marker, 10); !errors.Is(err, errSuperseded) {
			t.Fatalf("a copy of the old marker: %v", err)
		}
	})
}
