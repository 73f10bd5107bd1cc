package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestRemovingTheOnlyReplicaNamesAStepThatWorks(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, a := context.Background(), w.nodes[1]
		ops, err := a.PlaceAll(ctx, []Placement{{Name: "only", ID: idOf("only"), Count: 1, Assignment: [][]int32{{3}}}})
		w.check(err)
		w.write(append(ops, topicOp("only", idOf("only"), 1, "active"))...)
		w.kill(3)
		w.sleep(time.Second)
		_, err = a.Retire(ctx, 3)
		if !errors.Is(err, ErrLastCopy) || !strings.HasSuffix(err.Error(), "run: sekali cluster replace 3") {
			t.Errorf("with the only replica: %v", err)
		}
		w.check(a.Abandon(ctx, 3, true))
	})
}

func TestPartitionWithAnEmptyISRRejectsRemovalAndMove(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 1)
	for p := range f.v.Partitions() {
		p.Leader, p.ISR = NoNode, nil
		if err := f.v.CheckVacate(1); !errors.Is(err, ErrLastCopy) ||
			!strings.HasSuffix(err.Error(), "run: sekali cluster elect-stale t -p 0") {
			t.Errorf("removal: %v", err)
		}
		_, err := f.policy.alter(f.v, p, &Reassignment{TP: p.TP, Replicas: []int32{2}})
		if !errors.Is(err, ErrLastCopy) || !strings.Contains(err.Error(), "elect-stale t -p 0") {
			t.Errorf("move: %v", err)
		}
		return
	}
	t.Fatal("no partition")
}
