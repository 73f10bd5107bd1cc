package cluster

import (
	"errors"
	"fmt"
	"testing"
)

func TestPlacementIsEven(t *testing.T) {
	for factor := 1; factor <= 3; factor++ {
		for _, size := range []int32{1, 2, 3, 36} {
			f := newFixture(t)
			var together []Placement
			for i := range 36 / size {
				together = append(together, Placement{Name: fmt.Sprint(i), Count: size, Factor: factor})
			}
			keys, _, err := f.policy.newKeys(f.v, together)
			if err != nil {
				t.Fatal(err)
			}
			replicas, leaders := map[int32]int{}, map[int32]int{}
			for _, k := range keys {
				leaders[k.record.Leader]++
				for _, id := range k.record.Replicas {
					replicas[id]++
				}
				equal(t, "distinct", distinct(k.record.Replicas), true)
			}
			what, each := fmt.Sprintf("factor %d, topics of %d: ", factor, size), 12*factor
			equal(t, what+"leaders", leaders, map[int32]int{1: 12, 2: 12, 3: 12})
			equal(t, what+"replicas", replicas, map[int32]int{1: each, 2: each, 3: each})
		}
	}
	f := newFixture(t)
	for i := range 6 {
		f.create(fmt.Sprint(i), 1, 3)
	}
	equal(t, "one topic after another", leaderCounts(f.v), map[int32]int{1: 2, 2: 2, 3: 2})
}

func TestPlacementBeforeTheThirdNode(t *testing.T) {
	f := &fixture{t: t, v: NewView(nil, 0), policy: policy{nodes: 3}}
	f.restart(1)
	f.restart(2)
	f.create(OffsetsTopic, 6, 1)
	equal(t, "preferred by the third node", takenSeats(f.v).leads(3), 2)
	for p := range f.v.Partitions() {
		if len(p.Replicas) != 3 || p.Floor != 2 || len(p.ISR) != 2 || p.InISR(3) || !f.v.Live(p.Leader) {
			t.Errorf("replicas %v, floor %d, %s", p.Replicas, p.Floor, describe(p))
		}
	}
	f.create("t", 6, 2)
	for _, p := range f.v.Topic("t").Partitions {
		equal(t, "a node that is down is used without need", p.HasReplica(3), false)
	}
}

func TestPlacementArguments(t *testing.T) {
	more := func(p Placement) Placement {
		p.Name, p.ID, p.First, p.Count = "t", first.Topic, 1, 1
		return p
	}
	for name, c := range map[string]struct {
		p             Placement
		factor, floor int
		err           error
	}{
		"default":            {p: Placement{Count: 1, Factor: -1}, factor: 3, floor: 2},
		"one replica":        {p: Placement{Count: 1, Factor: 1}, factor: 1, floor: 1},
		"floor as a number":  {p: Placement{Count: 1, MinISR: 3}, factor: 3, floor: 3},
		"floor as a setting": {Placement{Count: 1, Settings: map[string]string{"min.insync.replicas": "1"}}, 3, 1, nil},
		"assigned":           {p: Placement{Count: 1, Assignment: [][]int32{{3, 1}}}, factor: 2, floor: 2},
		"more partitions":    {p: more(Placement{}), factor: 2, floor: 2},
		"factor too large":   {p: Placement{Count: 1, Factor: 4}, err: ErrFactor},
		"no partition":       {p: Placement{}, err: ErrAssignment},
		"too many":           {p: Placement{Count: 1<<31 - 1}, err: ErrAssignment},
		"too few rows":       {p: Placement{Count: 2, Assignment: [][]int32{{1}}}, err: ErrAssignment},
		"empty row":          {p: Placement{Count: 1, Assignment: [][]int32{{}}}, err: ErrAssignment},
		"uneven rows":        {p: Placement{Count: 2, Assignment: [][]int32{{1}, {2, 3}}}, err: ErrAssignment},
		"node twice":         {p: Placement{Count: 1, Assignment: [][]int32{{1, 1}}}, err: ErrAssignment},
		"unknown node":       {p: Placement{Count: 1, Assignment: [][]int32{{0}}}, err: ErrAssignment},
		"more, other factor": {p: more(Placement{Assignment: [][]int32{{1}}}), err: ErrAssignment},
		"name taken":         {p: Placement{Name: "t", Count: 1}, err: ErrTopicChanged},
		"grown meanwhile":    {p: Placement{Name: "t", ID: first.Topic, First: 2, Count: 1}, err: ErrTopicChanged},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.create("t", 1, 2)
			keys, factor, err := f.policy.newKeys(f.v, []Placement{c.p})
			if !errors.Is(err, c.err) {
				t.Fatalf("error %v, want %v", err, c.err)
			}
			if err == nil {
				equal(t, "factor and floor", [2]int{factor, keys[0].record.Floor}, [2]int{c.factor, c.floor})
			}
		})
	}
}
