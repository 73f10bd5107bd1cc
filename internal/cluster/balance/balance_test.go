package balance

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

const seeds = 1000

// draw makes a cluster with uneven racks, disks and partitions. With gone, node 0 has replicas and does not run.
func draw(seed uint64, gone bool) (nodes []Node, units []*Unit) {
	r := rand.New(rand.NewPCG(seed, 0))
	racks := []string{"", "a", "b", "c"}[:1+r.IntN(4)]
	for id := range 3 + r.Int32N(6) {
		nodes = append(nodes, Node{ID: id, Rack: racks[r.IntN(len(racks))], Closed: r.IntN(8) == 0,
			Free: r.Int64N(1000<<r.IntN(12)) - 100})
	}
	for range r.IntN(60) {
		u := &Unit{Disk: r.Int64N(1 << r.IntN(14))}
		for _, id := range r.Perm(3 + r.IntN(len(nodes)-2))[:1+r.IntN(3)] {
			u.Replicas = append(u.Replicas, int32(id))
		}
		if u.Holders = u.Replicas; gone && slices.Contains(u.Replicas, 0) {
			u.Leaving = []int32{0}
		}
		units = append(units, u)
	}
	if gone {
		nodes = nodes[1:]
	}
	return nodes, units
}

// planned checks what holds of every plan, and returns the nodes with the space that it leaves them.
func planned(t *testing.T, seed uint64, gone bool, plan func(*Plan)) ([]Node, []*Unit) {
	t.Helper()
	nodes, units := draw(seed, gone)
	_, twins := draw(seed, gone)
	plan(New(nodes, units))
	if plan(New(nodes, twins)); !reflect.DeepEqual(units, twins) {
		t.Fatalf("seed %d: two plans differ", seed)
	}
	for _, u := range units {
		if len(slices.Compact(slices.Sorted(slices.Values(u.Replicas)))) != len(u.Holders) {
			t.Fatalf("seed %d: the number of copies changes: %+v", seed, u)
		}
		for i := range nodes {
			if n := &nodes[i]; slices.Contains(u.Replicas, n.ID) && !slices.Contains(u.Holders, n.ID) {
				if !fits(*n, u) {
					t.Fatalf("seed %d: %+v gets %+v", seed, n, u)
				}
				n.Free -= u.Disk
			}
		}
	}
	return nodes, units
}

func fits(n Node, u *Unit) bool {
	return !n.Closed && n.Free >= u.Disk
}

func racksOf(nodes []Node, ids []int32) (racks int) {
	seen := map[string]bool{}
	for _, n := range nodes {
		if slices.Contains(ids, n.ID) && (n.Rack == "" || !seen[n.Rack]) {
			seen[n.Rack], racks = true, racks+1
		}
	}
	return racks
}

func TestReplaceMovesAllThatFitsToTheBestRack(t *testing.T) {
	for seed := range uint64(seeds) {
		nodes, units := planned(t, seed, true, (*Plan).Replace)
		for _, u := range units {
			for i, id := range u.Holders {
				if id != 0 && u.Replicas[i] != id {
					t.Fatalf("seed %d: a running node loses its replica: %+v", seed, u)
				}
			}
			for _, n := range nodes {
				if u.Leaving == nil || slices.Contains(u.Replicas, n.ID) || !fits(n, u) {
					continue
				}
				other := append(slices.Clone(u.Holders), n.ID)
				if slices.Contains(u.Replicas, 0) || racksOf(nodes, other) > racksOf(nodes, u.Replicas) {
					t.Fatalf("seed %d: %+v passes over %+v", seed, u, n)
				}
			}
		}
	}
}

func TestEvenKeepsRacksAndComesToRest(t *testing.T) {
	for seed := range uint64(seeds) {
		nodes, units := planned(t, seed, false, (*Plan).Even)
		for _, u := range units {
			if racksOf(nodes, u.Replicas) < racksOf(nodes, u.Holders) {
				t.Fatalf("seed %d: fewer racks: %+v", seed, u)
			}
			u.Holders = u.Replicas
		}
		New(nodes, units).Even()
		if slices.ContainsFunc(units, func(u *Unit) bool { return !slices.Equal(u.Replicas, u.Holders) }) {
			t.Fatalf("seed %d: a second plan has moves", seed)
		}
	}
}

func TestEvenLeavesNodesOnePartitionApart(t *testing.T) {
	for seed := range uint64(seeds) {
		nodes, units := draw(seed, false)
		for i := range nodes {
			nodes[i] = Node{ID: nodes[i].ID, Free: 1 << 40}
		}
		p := New(nodes, units)
		p.Even()
		bytes, largest := make([]int64, len(nodes)), int64(0)
		for _, u := range units {
			for _, id := range u.Replicas {
				bytes[id], largest = bytes[id]+u.Disk, max(largest, u.Disk)
			}
		}
		if most := slices.Max(bytes); most-slices.Min(bytes) > largest+most/slackShare || p.Bytes(0) != bytes[0] {
			t.Fatalf("seed %d: the nodes have %v, and the largest partition %d", seed, bytes, largest)
		}
	}
}

func TestReplaceDealsEmptyPartitionsByFreeSpace(t *testing.T) {
	units := make([]*Unit, 40)
	for i := range units {
		units[i] = &Unit{Replicas: []int32{0}, Leaving: []int32{0}}
	}
	p := New([]Node{{ID: 1, Free: 1 << 30}, {ID: 2, Free: 3 << 30}}, units)
	if p.Replace(); p.byID[1].copies != 10 || p.byID[2].copies != 30 {
		t.Errorf("%+v, %+v", p.byID[1], p.byID[2])
	}
}
