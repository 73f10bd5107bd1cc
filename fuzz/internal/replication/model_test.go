//go:build !race

package replication

import (
	"flag"
	"math/rand/v2"
	"strings"
	"testing"

	"sekali/internal/testkit/slow"
)

var (
	walks = flag.Int("walks", 1000, "random behaviours of the sound model")
	deep  = flag.Bool("deep", false, "search the larger state spaces too")
)

// walk plays random behaviours and gives the first that violates a property, with the number of steps taken in all.
// They begin in the given states, or in new ones.
func walk(m Mutant, behaviours int, from ...State) (violation string, trace []string, taken int) {
	steps, r := Steps(), rand.New(rand.NewPCG(1, 2))
	var next State // outside the loops, since it lives on the heap
	weights := make([]int, len(steps))
	for range behaviours {
		// Each behaviour has some slow steps: that is how messages get late and views stale.
		for i, step := range steps {
			weights[i] = []int{1, 8, 32}[r.IntN(3)]
			for _, rare := range []string{"elected", "power", "reopens", "gives up", "fenced", "snapshot"} {
				if strings.Contains(step.Name, rare) {
					weights[i] = r.IntN(3)
				}
			}
		}
		s := Initial(Budget{Writes: 4, Elections: 4, Proposals: 4, Faults: int8(r.IntN(4)), Rollbacks: int8(r.IntN(2))})
		if trace = trace[:0]; len(from) > 0 {
			s = from[r.IntN(len(from))]
		}
		for range 6000 {
			i := r.IntN(len(steps))
			if r.IntN(32) >= weights[i] {
				continue
			}
			if next = s; steps[i].Do(&next, m) {
				s, trace, taken = next, append(trace, steps[i].Name), taken+1
				if v := s.Violation(); v != "" {
					return v, trace, taken
				}
			}
		}
	}
	return "", nil, taken
}

// search visits every state within a budget, breadth first, and counts those in which a record is committed.
func search(m Mutant, b Budget) (violation string, states, committed int) {
	steps, queue := Steps(), []State{Initial(b)}
	seen := map[State]struct{}{queue[0]: {}}
	var next State
	for ; len(queue) > 0; queue = queue[1:] {
		for _, step := range steps {
			next = queue[0]
			if !step.Do(&next, m) {
				continue
			}
			if _, old := seen[next]; old {
				continue
			}
			if v := next.Violation(); v != "" {
				return v, len(seen), committed
			}
			seen[next], queue = struct{}{}, append(queue, next)
			if next.committed > 0 {
				committed++
			}
		}
	}
	return "", len(seen), committed
}

func TestRandomBehaviours(t *testing.T) {
	violation, trace, taken := walk(Sound, *walks)
	if violation != "" {
		t.Fatalf("%s:\n%s", violation, strings.Join(trace, "\n"))
	}
	t.Logf("%d steps", taken)
}

func TestEveryState(t *testing.T) {
	slow.Sweep(t)
	budgets := []Budget{{Writes: 2, Elections: 1}, {Writes: 1, Proposals: 2}, {Writes: 1, Faults: 1}}
	if *deep {
		budgets = append(budgets, Budget{Writes: 2, Elections: 1, Proposals: 1}, Budget{Writes: 1, Elections: 1, Faults: 1})
	}
	for _, b := range budgets {
		violation, states, committed := search(Sound, b)
		if violation != "" || committed == 0 {
			t.Errorf("%+v: %q, %d states with a commit", b, violation, committed)
		}
		t.Logf("%+v: %d states", b, states)
	}
	if violation, _, _ := search(AckUnflushed, budgets[0]); violation == "" {
		t.Error("the search misses an unflushed acknowledgement")
	}
}

func TestMutantsAreCaught(t *testing.T) {
	slow.Sweep(t)
	for _, m := range []Mutant{OldAckCounts, NoPrefixTest, ShrinkCountsEarly, ExpandCountsLate, AdmitBelowHigh,
		AdmitBelowStart, RestartResumes, ReopenResumes, CompareLeaderOnly, LostCopyStays, LostCopyKeepsTerm,
		AckUnflushed, NoFloor, MarkPassesHigh, ProofOutlivesRun, OneCopyDecides} {
		violation, trace, taken := walk(m, 100_000)
		if violation == "" {
			t.Errorf("%s: not caught in %d steps", m, taken)
		}
		t.Logf("%s: %s, at depth %d after %d steps", m, violation, len(trace), taken)
	}
}
