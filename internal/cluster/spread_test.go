package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// spread carries a plan out and returns how many copies it makes. A second plan must be empty, also meanwhile.
func (f *fixture) spread(factor int) (copies int) {
	f.t.Helper()
	moves, err := f.policy.spread(f.v, factor)
	if err != nil {
		f.t.Fatal(err)
	}
	var changes []*change
	for i, m := range moves {
		equal(f.t, "an internal topic comes late", i > 0 && m.Internal && !moves[i-1].Internal, false)
		c, err := f.policy.alter(f.v, f.v.Partition(m.TP), &Reassignment{Replicas: m.To})
		if err != nil {
			f.t.Fatal(err)
		}
		changes, copies = append(changes, c), copies+len(without(m.To, m.From))
	}
	f.must(changes...)
	if again, _ := f.policy.spread(f.v, factor); len(again) > 0 {
		f.t.Errorf("a second plan has %d moves, such as %+v", len(again), again[0])
	}
	f.catchUp()
	equal(f.t, "moves left", f.v.Census().Reassigning, 0)
	return copies
}

// gap is the largest difference between two nodes, for any topic or for all together.
func (f *fixture) gap(what role) (widest int) {
	l := newLayout(f.v, f.policy.hosts(f.v))
	tallies := []*tally{l.total}
	for _, rows := range l.topics {
		tallies = append(tallies, rows[0].tally)
	}
	for _, t := range tallies {
		var counts []int
		for _, id := range l.nodes {
			counts = append(counts, t[what][id])
		}
		widest = max(widest, slices.Max(counts)-slices.Min(counts))
	}
	return widest
}

func (f *fixture) wantRacks(want int) {
	f.t.Helper()
	for p := range f.v.Partitions() {
		racks := map[string]bool{}
		for _, id := range p.Replicas {
			racks[f.v.Node(id).Rack] = true
		}
		equal(f.t, fmt.Sprint("racks of ", p.Replicas), len(racks), min(want, len(p.Replicas)))
	}
}

func TestSpreadFromOneNodeToThreeAndFive(t *testing.T) {
	f := fixtureOf(t, "-")
	f.create("t", 30, 1)
	f.create(OffsetsTopic, 15, 1)
	f.grow("--")
	equal(t, "copies that keep the factor of t", f.spread(0), 20+2*15)
	equal(t, "factors", []int{f.p().Factor(), f.v.Topic(OffsetsTopic).Partitions[0].Factor()}, []int{1, 3})
	equal(t, "copies for three replicas", f.spread(3), 2*30)
	equal(t, "gaps", []int{f.gap(holds), f.gap(leads)}, []int{0, 0})
	f.grow("--")
	equal(t, "copies for two more nodes", f.spread(0), 2*3*45/5)
	equal(t, "gaps", []int{f.gap(holds), f.gap(leads)}, []int{0, 0})
	equal(t, "copies for two replicas", f.spread(2), 0)

	_, err := f.policy.spread(f.v, 6)
	wantErr(t, "six replicas", err, ErrFactor)
	f.down(4)
	_, err = f.policy.spread(f.v, 0)
	wantErr(t, "with a node down", err, ErrNodeDown)
}

func TestSpreadEvensOutAnyLayout(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			racks := []string{"-----", "-------", "abcabc", "aabbc"}[seed%4]
			f := fixtureOf(t, racks)
			for i := range 1 + rng.IntN(5) {
				name, factor := fmt.Sprint(i), 1+rng.IntN(3)
				p := Placement{Name: name, ID: idOf(name), Count: 1 + rng.Int32N(12)}
				for range p.Count {
					var row []int32
					for _, n := range rng.Perm(4)[:factor] {
						row = append(row, int32(n+1))
					}
					p.Assignment = append(p.Assignment, row)
				}
				f.place(p)
				f.write(topicOp(name, p.ID, p.Count, "active"))
			}
			f.spread(0)
			if racks[0] != '-' {
				f.wantRacks(3)
			}
			if gaps := []int{f.gap(holds), f.gap(leads)}; racks != "aabbc" && (gaps[0] > 1 || gaps[1] > 2) {
				t.Errorf("replicas and leaders differ between nodes by %v", gaps)
			}
		})
	}
}

func TestNewPartitionsUseAllRacksAndNodes(t *testing.T) {
	for racks, distinct := range map[string]int{"-----": 1, "-------": 1, "aabbcc": 3, "abab": 2, "abcabcabc": 3} {
		for factor := 1; factor <= 3; factor++ {
			f := fixtureOf(t, racks)
			f.create("t", int32(12*len(racks)), factor)
			f.wantRacks(distinct)
			if gaps := []int{f.gap(holds), f.gap(leads)}; gaps[0] > 2 || gaps[1] > 0 {
				t.Errorf("racks %s, factor %d: replicas and leaders differ between nodes by %v", racks, factor, gaps)
			}
		}
	}
	f := fixtureOf(t, "aaaab")
	f.create("t", 10, 2)
	f.wantRacks(2)
}
