package cluster

import (
	"errors"
	"testing"
)

func TestCordonedNodeGetsNoNewReplicas(t *testing.T) {
	for _, prefix := range []string{serverConfigKey, SettingsPrefix} {
		f := newFixture(t)
		f.set(nodeKey(prefix, 2), `{"cordoned.log.dirs":"*"}`)
		f.create("pairs", 6, 2)
		equal(t, "replicas on node 2", takenSeats(f.v).holds(2), 0)
		place := func(p Placement, want error) []partRecord {
			t.Helper()
			p.Name, p.Count = "new", 1
			records, err := f.policy.place(f.v, &p, seats{})
			if !errors.Is(err, want) {
				t.Fatalf("%+v: %v, want %v", p, err, want)
			}
			return records
		}
		place(Placement{}, ErrFactor)
		place(Placement{Assignment: [][]int32{{1, 2}}}, ErrAssignment)
		equal(t, "replicas of an internal topic", len(place(Placement{Internal: true}, nil)[0].Replicas), 3)
		equal(t, "a move that keeps it", checkReplicas(f.v, []int32{1, 2, 3}, []int32{2, 3}, []int32{1, 2}), nil)
		if _, err := f.policy.spread(f.v, 0); !errors.Is(err, ErrAssignment) {
			t.Errorf("spread: %v", err)
		}
		l := newLayout(f.v, []int32{1, 2, 3})
		equal(t, "the successor of a removed node", l.best(l.rows[0], []int32{1}), 3)
		equal(t, "the only successor", l.best(l.rows[0], []int32{1, 3}), 2)
		f.set(nodeKey(serverConfigKey, 2), `{"cordoned.log.dirs":""}`)
		place(Placement{}, nil)
	}
}
