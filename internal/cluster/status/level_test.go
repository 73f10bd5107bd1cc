package status

import (
	"strings"
	"testing"
)

func TestLevelsOfAMixedCluster(t *testing.T) {
	members := []Member{{ID: 1, State: Live}, {ID: 2, State: Live}, {ID: 3, State: Live}}
	levels := &Levels{Cluster: 2, Supported: 3, Allowed: map[int32]int{1: 2, 2: 3, 3: 2}}
	reports := []*Report{
		{Node: 1, Members: members, Version: "1.1.0", Levels: levels},
		{Node: 2, Members: members, Version: "1.1.0", Levels: levels},
		{Node: 3, Members: members, Revision: 1},
	}
	s := Merge(reports, nil)
	if n := s.Nodes; s.Health != Healthy || s.Level != 2 || !n[0].HoldsLevel || n[0].LevelMax != 3 || n[1].HoldsLevel ||
		n[1].VersionText() != "1.1.0" || n[2].LevelMax != 2 || n[2].VersionText() != "unreported" {
		t.Errorf("%+v", s)
	}
	if w := s.Warnings; len(w) != 2 || !strings.Contains(w[0], "level.max") || !strings.Contains(w[1], "newer release") {
		t.Errorf("%q", w)
	}
	levels.Cluster = 3
	if s := Merge(reports, nil); len(s.Warnings) > 0 || s.Nodes[0].HoldsLevel {
		t.Errorf("a limit below the cluster's level counts: %+v", s)
	}
}
