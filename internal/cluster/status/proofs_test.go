package status

import (
	"strings"
	"testing"
)

func TestUnprovenOrUnreadableCopyIsNotHealthy(t *testing.T) {
	for want, r := range map[string]*Report{
		"does not open":  {Node: 1, Members: []Member{{ID: 1, State: Live}}, Closed: 1},
		"and 1 more":     {Findings: []Finding{{Kind: "lost"}, {Kind: "lost"}, {Kind: "lost", Resolved: true}}},
		"not proven yet": {Counts: Counts{Total: 1, Unproven: 1}},
		"because node 3, which is not in sync,": {
			Counts:    Counts{Total: 1, Offline: 1, Unproven: 1},
			Unhealthy: []Partition{{Condition: Offline, ISR: []int32{1, 2}, Ahead: new(int32(3))}},
		},
		"wait for node 2 or 3,": {
			Counts:    Counts{Total: 1, Offline: 1, Unproven: 1},
			Unhealthy: []Partition{{Condition: Offline, ISR: []int32{3, 1, 2}, Awaited: []int32{3, 2}}},
		},
	} {
		s := Merge([]*Report{r}, nil)
		if s.Health == Healthy || len(s.Problems) != 1 || !strings.Contains(s.Problems[0], want) {
			t.Errorf("%s with %q, want %q", s.Health, s.Problems, want)
		}
	}
}

func TestWaitThatEndsByItselfComesBeforeGiveUp(t *testing.T) {
	p := Partition{Condition: Offline, ISR: []int32{1, 2, 3}, Awaited: []int32{3}, ResumeAfterMs: 60000}
	got := Merge([]*Report{{Counts: Counts{Total: 1, Offline: 1, Unproven: 1}, Unhealthy: []Partition{p}}}, nil).Problems
	if len(got) != 2 || !strings.HasPrefix(got[0], "no command is needed") || !strings.Contains(got[1], "give-up 3") {
		t.Errorf("%q", got)
	}
}
