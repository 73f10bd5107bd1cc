package status

import (
	"slices"
	"testing"
)

func TestOpenFindingsComeFirstAndDegrade(t *testing.T) {
	healed := Finding{Kind: "healed", Text: "offset 3", Resolved: true}
	damaged := Finding{Kind: "damaged", Partition: "t-0", Text: "offset 7", Help: "start node 3"}
	one := &Report{Node: 1, Findings: []Finding{healed}}
	if s := Merge([]*Report{one}, nil); s.Health != Healthy || len(s.Findings) != 1 {
		t.Errorf("with a resolved finding: %+v", s)
	}
	two := &Report{Node: 2, Findings: append(slices.Repeat([]Finding{healed}, ListedMax), damaged, damaged)}
	two.Trim()
	s := Merge([]*Report{one, two}, nil)
	problems := []string{"node 2: t-0: offset 7: start node 3 (and 1 more of this kind)"}
	if s.Health != Degraded || !slices.Equal(s.Problems, problems) {
		t.Errorf("%s: %q", s.Health, s.Problems)
	}
	if f := s.Findings; len(f) != ListedMax+1 || f[1].Resolved || f[2].Node != 1 {
		t.Errorf("%d findings, beginning with %+v", len(f), f[:3])
	}
}
