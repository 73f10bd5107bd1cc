package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// judgeProofs names the nodes that elections wait for, and returns how many offline partitions that explains.
func (s *Status) judgeProofs() (waiting int) {
	total := s.Partitions.Total
	counts := map[string]int{}
	ahead, forked := map[int32]int{}, map[int32]int{}
	comparing := 0
	resuming, resumeMs := 0, int64(0)

	// Each partition counts once, under the first reason that applies.
	for _, p := range s.Unhealthy {
		switch {
		case p.Forked != nil:
			forked[*p.Forked]++
			waiting++
		case len(p.Awaited) > 0:
			ids := strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(p.Awaited))), "[]")
			counts[strings.ReplaceAll(ids, " ", " or ")]++
			if p.ResumeAfterMs > 0 {
				resuming++
				resumeMs = max(resumeMs, p.ResumeAfterMs)
			}
			waiting++
		case p.Ahead != nil && len(p.ISR) > 0:
			ahead[*p.Ahead]++
			waiting++
		case p.Condition == Offline && len(p.Unproven) > 0 && len(p.Unproven) >= min(2, len(p.ISR)):
			comparing++
			waiting++
		}
	}

	if resuming > 0 { // first, so that nobody gives a node up in haste
		s.problem(Unavailable, "no command is needed for %d offline partitions: they go on after a wait of %v, unless all "+
			"their running copies have lost acknowledged records", resuming, time.Duration(resumeMs)*time.Millisecond)
	}
	for _, nodes := range slices.Sorted(maps.Keys(counts)) {
		next := "start it. Only if its disk is lost, run: sekali cluster give-up " + nodes
		if strings.Contains(nodes, " ") { // only the operator knows which one is lost
			next = "start them. The command `cluster give-up` ends the wait for a node whose disk is lost"
		}
		s.problem(Unavailable, "%d of %d partitions are offline and wait for node %s, to compare a restarted copy with its "+
			"own: %s", counts[nodes], total, nodes, next)
	}

	for _, node := range slices.Sorted(maps.Keys(forked)) {
		s.problem(Unavailable, "%d of %d partitions are offline and wait for node %d, which may hold records that no other "+
			"has: keep its directory, and see \"Two histories\" in docs/metadata.md", forked[node], total, node)
	}
	for _, node := range slices.Sorted(maps.Keys(ahead)) {
		s.problem(Unavailable, "%d of %d partitions are offline because node %d, which is not in sync, has records that "+
			"the restarted in-sync copies lack; to see the copies, run: sekali cluster elect-stale", ahead[node], total, node)
	}

	if comparing > 0 {
		s.problem(Unavailable, "%d of %d partitions are offline until their restarted copies are open and compared: "+
			"if that lasts, follow the findings, and see \"After a crash\" in docs/cluster.md", comparing, total)
	}
	if rest := s.Partitions.Unproven - waiting; rest > 0 {
		s.problem(Degraded, "%d of %d partitions have a restarted copy that is not proven yet: stop no further node",
			rest, total)
	}
	return waiting
}
