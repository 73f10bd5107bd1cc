package status

import (
	"cmp"
	"fmt"

	"sekali/internal/cluster"
)

// Levels is what a node knows of feature levels.
type Levels struct {
	Cluster   int           `json:"cluster"`
	Supported int           `json:"supported"` // the highest of this node's program
	Allowed   map[int32]int `json:"allowed"`   // the highest that each node has registered
}

func levelsOf(v *cluster.View) *Levels {
	l := &Levels{Cluster: v.Level(), Supported: cluster.Level, Allowed: map[int32]int{}}
	for _, n := range v.Nodes() {
		l.Allowed[n.ID] = n.LevelMax()
	}
	return l
}

// addLevels goes by the latest report that has levels, and warns of an upgrade that is not finished.
func (s *Status) addLevels(reports map[int32]*Report) {
	var latest *Report
	for _, r := range reports {
		if r.Levels != nil && (latest == nil || r.Revision > latest.Revision) {
			latest = r
		}
	}
	if latest == nil {
		return
	}

	s.Level = latest.Levels.Cluster
	highest := 0
	for i := range s.Nodes {
		n := &s.Nodes[i]
		allowed := latest.Levels.Allowed[n.ID]
		n.LevelMax = allowed
		if r := reports[n.ID]; r != nil && r.Levels != nil {
			n.LevelMax = r.Levels.Supported
		}
		n.HoldsLevel = allowed > 0 && allowed <= s.Level && s.Level < n.LevelMax // it allows less than its program could
		highest = max(highest, n.LevelMax)
	}

	for _, n := range s.Nodes {
		if step := n.levelStep(s.Level); step != "" && s.Level < highest {
			s.Warnings = append(s.Warnings, fmt.Sprintf("node %d keeps the feature level at %d of %d: to finish the "+
				"upgrade, %s", n.ID, s.Level, highest, step))
		}
	}
}

// levelStep is what must be done to the node before the cluster can rise above a level, or nothing.
func (n Node) levelStep(level int) string {
	switch {
	case n.HoldsLevel:
		return "restart it without sekali.cluster.level.max"
	case n.LevelMax > 0 && n.LevelMax <= level:
		return "run the newer release on it"
	}
	return ""
}

// VersionText is the node's version for a table. A node that responds without one runs a release that reports none.
func (n Node) VersionText() string {
	if n.Responds {
		return cmp.Or(n.Version, "unreported")
	}
	return "-"
}
