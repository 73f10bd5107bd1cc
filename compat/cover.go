package main

import "slices"

// row is one line of the matrix: a client and the scenarios that it can run.
type row struct {
	client    string
	scenarios []string
}

// cover picks cells (CLIENT/SCENARIO) so that every client and every scenario runs at least once. A scenario goes to
// the client that has the fewest so far; the choice is the same in every run.
func cover(rows []row) map[string]bool {
	cells, covered, load := map[string]bool{}, map[string]bool{}, make([]int, len(rows))
	for _, r := range rows {
		for _, scenario := range r.scenarios {
			if covered[scenario] {
				continue
			}
			best := -1
			for i, candidate := range rows {
				if slices.Contains(candidate.scenarios, scenario) && (best < 0 || load[i] < load[best]) {
					best = i
				}
			}
			cells[rows[best].client+"/"+scenario], covered[scenario] = true, true
			load[best]++
		}
	}
	for i, r := range rows {
		if load[i] == 0 && len(r.scenarios) > 0 {
			cells[r.client+"/"+r.scenarios[0]] = true
		}
	}
	return cells
}
