//go:build !race

package transactions

import (
	"flag"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"sekali/internal/testkit/slow"
)

var (
	walks = flag.Int("walks", 400, "random behaviours of the sound model")
	deep  = flag.Bool("deep", false, "search the larger state spaces too")
)

// result is what a search met.
type result struct {
	violation        string
	trace            []string
	states, finished int
}

// search visits every state within a budget, breadth first. It remembers states by a hash of 64 bits.
func search(m Mutant, b Budget) (r result) {
	type link struct{ from, step int32 }
	steps, seed := Steps(), maphash.MakeSeed()
	queue, links := []State{Initial(b)}, []link{{}}
	seen := map[uint64]struct{}{maphash.Comparable(seed, queue[0]): {}}
	next := new(State)
	for at := int32(0); len(queue) > 0; at, queue = at+1, queue[1:] {
		for i, step := range steps {
			if *next = queue[0]; !step.Do(next, m) {
				continue
			}
			hash := maphash.Comparable(seed, *next)
			if _, old := seen[hash]; old {
				continue
			}
			seen[hash], queue, links = struct{}{}, append(queue, *next), append(links, link{at, int32(i)})
			if r.states++; next.Finished() {
				r.finished++
			}
			if r.violation = next.Violation(); r.violation != "" {
				for n := int32(len(links) - 1); n > 0; n = links[n].from {
					r.trace = append(r.trace, steps[links[n].step].Name)
				}
				slices.Reverse(r.trace)
				return r
			}
		}
	}
	return r
}

// walk plays one random behaviour. Each has some slow steps: that is how messages get late.
func walk(random *rand.Rand, steps []Step, b Budget) (r result) {
	weights := make([]int, len(steps))
	for i, step := range steps {
		if weights[i] = []int{1, 8, 32, 32}[random.IntN(4)]; step.Rare {
			weights[i] = random.IntN(3)
		}
	}
	s, next := Initial(b), new(State)
	for range 20_000 {
		i := random.IntN(len(steps))
		if random.IntN(32) >= weights[i] {
			continue
		}
		if *next = s; steps[i].Do(next, Sound) {
			s, r.trace = *next, append(r.trace, steps[i].Name)
			if r.violation = s.Violation(); r.violation != "" {
				break
			}
		}
	}
	if s.Finished() {
		r.finished++
	}
	return r
}

func TestRandomBehaviours(t *testing.T) {
	steps, random := Steps(), rand.New(rand.NewPCG(1, 2))
	taken, finished := 0, 0
	for i := range *walks {
		r := walk(random, steps, Budget{TV2: i%2 == 0, Coordinators: 2, Leaders: 2, Timeouts: 1, Rewrites: 2})
		if r.violation != "" {
			t.Fatalf("%s:\n%s", r.violation, strings.Join(r.trace, "\n"))
		}
		taken, finished = taken+len(r.trace), finished+r.finished
	}
	if t.Logf("%d steps; %d behaviours commit both transactions", taken, finished); finished == 0 {
		t.Error("no behaviour commits both transactions")
	}
}

func TestEveryState(t *testing.T) {
	slow.Sweep(t)
	budgets := []Budget{{Coordinators: 1, Timeouts: 1}, {Leaders: 1}, {Timeouts: 1, Rewrites: 1}}
	if *deep {
		budgets = append(budgets, Budget{Coordinators: 1, Timeouts: 1, Rewrites: 1}, Budget{Coordinators: 2},
			Budget{Leaders: 2}, Budget{Coordinators: 1, Leaders: 1, Timeouts: 1})
	}
	for _, b := range budgets {
		for _, b.TV2 = range []bool{false, true} {
			r := search(Sound, b)
			if r.violation != "" || r.finished == 0 {
				t.Errorf("%+v: %q, %d states with both commits\n%s", b, r.violation, r.finished, strings.Join(r.trace, "\n"))
			}
			t.Logf("%+v: %d states", b, r.states)
		}
	}
}

// Each mutant has the least budget in which it does harm.
func TestMutantsAreCaught(t *testing.T) {
	slow.Sweep(t)
	const (
		hangs     = "hangs"
		undecided = "was not decided"
	)
	for _, c := range []struct {
		mutant Mutant
		budget Budget
		finds  string
	}{
		{Unverified, Budget{}, hangs},
		{VerifiedEarly, Budget{TV2: true, Coordinators: 1}, hangs},
		{AsksOlderThanView, Budget{Coordinators: 1, Leaders: 1}, hangs},
		{VerifiedForEver, Budget{Leaders: 2}, hangs},
		{MarkerBeforeCommit, Budget{}, undecided},
		{MarkerOffsetMoves, Budget{Rewrites: 1}, undecided},
		{AnyLeaderEpoch, Budget{Leaders: 1}, undecided},
		{DeposedSeesLeader, Budget{Coordinators: 1, Leaders: 1}, undecided},
		{LowerWritten, Budget{Coordinators: 1, Rewrites: 1}, undecided},
		{EqualWritten, Budget{}, undecided},
		{EqualAnsweredEarly, Budget{Leaders: 1}, hangs},
		{HigherSkipped, Budget{Leaders: 1}, hangs},
		{StaleVerification, Budget{Coordinators: 1}, hangs},
		{OldResponseCounts, Budget{Leaders: 1}, undecided},
		{GivesUp, Budget{Leaders: 1}, hangs},
		{LoadsBelowStart, Budget{Coordinators: 1}, "fatal error"},
		{LoadsTail, Budget{Coordinators: 1}, undecided},
		{NoConfirm, Budget{Coordinators: 1}, "fatal error"},
	} {
		r := search(c.mutant, c.budget)
		if !strings.Contains(r.violation, c.finds) {
			t.Errorf("%s: found %q in %d states, not %q\n%s", c.mutant, r.violation, r.states, c.finds,
				strings.Join(r.trace, "\n"))
		}
		t.Logf("%s: %s, at depth %d after %d states", c.mutant, r.violation, len(r.trace), r.states)
	}
}
