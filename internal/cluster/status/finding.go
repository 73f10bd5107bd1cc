package status

import (
	"cmp"
	"fmt"
	"slices"
)

// Finding is something that a node has found in its files or on its disk, and that its operator should know.
type Finding struct {
	// Kind is one of the constants in kinds.go, such as KindDamaged. It serves as the label of a metric.
	Kind      string `json:"kind"`
	Node      int32  `json:"node"`                // set by Merge
	Partition string `json:"partition,omitempty"` // as topic-number, if it concerns one
	Text      string `json:"text"`                // what was found, with the file or the offsets
	Help      string `json:"help,omitempty"`      // the safe next step, if the operator has to take one
	// Resolved marks a finding that puts nothing at risk now. Any other keeps the cluster from being Healthy.
	Resolved bool `json:"resolved,omitempty"`
	// Held is the setting that `sekali config accept` would change, if the finding is about one.
	Held *HeldSetting `json:"held,omitempty"`
}

// HeldSetting is a setting whose new value keeps less, and has not taken effect.
type HeldSetting struct {
	Name    string `json:"name"`
	InForce string `json:"in_force"`
	New     string `json:"new"`
}

// addFindings lists the findings of all nodes. The first open one of each node and kind is a problem too.
func (s *Status) addFindings(reports []*Report) {
	s.Findings = []Finding{}
	for _, r := range reports {
		open := map[string]int{}
		for _, f := range r.Findings {
			if !f.Resolved {
				open[f.Kind]++
			}
		}

		for _, f := range r.Findings {
			f.Node = r.Node
			s.Findings = append(s.Findings, f)
			if n := open[f.Kind]; !f.Resolved && n > 0 {
				open[f.Kind] = 0
				more := ""
				if n > 1 {
					more = fmt.Sprintf(" (and %d more of this kind)", n-1)
				}
				s.problem(Degraded, "node %d: %s%s", f.Node, f, more)
			}
		}
	}
	sortFindings(s.Findings)
}

// sortFindings puts the open ones first, and otherwise orders by node, kind and partition.
func sortFindings(all []Finding) {
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.State(), b.State()), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Kind, b.Kind),
			cmp.Compare(a.Partition, b.Partition))
	})
}

// State is "open" or "resolved".
func (f Finding) State() string {
	if f.Resolved {
		return "resolved"
	}
	return "open"
}

// String is the finding in one line, without its node.
func (f Finding) String() string {
	line := f.Text
	if f.Partition != "" {
		line = f.Partition + ": " + line
	}
	if f.Help != "" {
		line += ": " + f.Help
	}
	return line
}
