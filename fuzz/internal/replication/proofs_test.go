//go:build !race

package replication

import (
	"slices"
	"strings"
	"testing"
)

// play takes the steps of a story, skips those that a rule forbids, and returns the states up to a violation.
func play(t *testing.T, m Mutant, story string) (states []State, violation string) {
	steps, s := Steps(), Initial(Budget{Writes: 4, Elections: 6, Proposals: 3, Faults: 3, Rollbacks: 1})
	for name := range strings.SplitSeq(story, ",") {
		i := slices.IndexFunc(steps, func(step Step) bool { return step.Name == strings.TrimSpace(name) })
		if i < 0 {
			t.Fatalf("no step is named %q", name)
		}
		if next := s; steps[i].Do(&next, m) {
			s, states = next, append(states, next)
		}
		if v := s.Violation(); v != "" {
			return states, v
		}
	}
	return states, ""
}

// These consequences lie too deep for random behaviours from the initial state. The sound model is walked from every
// state on the way to them.
func TestRestoredDisk(t *testing.T) {
	const (
		learn  = "A learns the key, B learns the key,"
		stored = "A has its proposal applied," + learn
		two    = "A proposes to add or remove C," + stored
		tested = "B takes the prefix test, A proposes its history and proofs," + stored +
			"B takes the prefix test, B takes the prefix test,"
		acked  = "B sends an acknowledgement, B has its acknowledgement delivered,"
		commit = tested + "B copies, B flushes," + acked + "A commits,"
		crash  = "B returns with the snapshot, A loses power, A is fenced," + learn + "B wins against A"
		lost   = two + "B has a snapshot taken, A appends, A flushes," + commit + "B returns with the snapshot," + learn
		alone  = "A is fenced," + learn + "B wins by its receipt"
		// B writes in epoch 2, and A, elected again, commits its own record of epoch 1 in that place.
		deadTail = two + "A appends, A flushes, B is elected," + learn +
			"B appends, B flushes, B has a snapshot taken, A is elected," + learn + commit + crash
	)
	for m, story := range map[Mutant]string{
		ReceiptIgnored:   lost + alone,
		ReceiptLowered:   lost + tested + acked + alone,
		HistoryIgnored:   deadTail,
		CutBeforeHistory: deadTail,
		HistoryKept: two + "B has a snapshot taken, A appends, A flushes, B is elected," + learn +
			"B proposes its history and proofs, B has its proposal applied, A is elected," + learn + commit + crash,
		SuspectsDecide: "A appends, A flushes, C takes the prefix test, C copies, C flushes, C sends an acknowledgement," +
			"C has its acknowledgement delivered," + commit + "C is spared in a blackout, A is fenced," + learn +
			"B wins against A",
		OutsiderIgnored: "A appends, A flushes, C takes the prefix test, C copies, C flushes," + two + commit +
			"C is spared in a blackout, A is fenced," + learn + "C learns the key, B wins against A",
		ProofOfOldRun: two + "B has a snapshot taken, B loses power," + learn + "A appends, A flushes," + commit +
			"A proposes its history and proofs, B returns with the snapshot, A has its proposal applied",
	} {
		if _, violation := play(t, m, story); violation == "" {
			t.Errorf("%s: not caught", m)
		}
		states, violation := play(t, Sound, story)
		if violation != "" || states[len(states)-1].committed == 0 {
			t.Fatalf("the story of %q commits nothing in the sound model, or ends with %q", m, violation)
		}
		if violation, trace, _ := walk(Sound, *walks/2, states...); violation != "" {
			t.Errorf("from the story of %q: %s:\n%s", m, violation, strings.Join(trace, "\n"))
		}
	}
}
