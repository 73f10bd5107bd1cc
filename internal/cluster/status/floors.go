package status

import (
	"fmt"
	"slices"

	"sekali/internal/cluster"
)

// FloorRisk says what a topic with so many replicas risks with that min.insync.replicas, and the cure; empty if one
// node may fail without harm, or if the topic is not replicated. A minISR of 0 is the default.
func FloorRisk(minISR, replicas int) string {
	switch floor := cluster.Floor(minISR, replicas); {
	case replicas < 2:
	case floor == 1:
		return "min.insync.replicas=1 lets it acknowledge on one copy: remove that setting"
	case floor == replicas:
		return fmt.Sprintf("it needs all %d replicas for acks=all, so any restart stops its writes: %s", replicas, floorCure)
	}
	return ""
}

const floorCure = "keep min.insync.replicas below the number of replicas; on three nodes, " +
	"`sekali cluster spread --replicas 3` gives every topic three"

// addFloor counts a partition by what its floor risks. Those of one topic are added one after the other.
func (r *Report) addFloor(topic string, p *cluster.Partition) {
	note := func(topics *[]string) {
		if n := len(*topics); n == 0 || ((*topics)[n-1] != topic && n < ListedMax) {
			*topics = append(*topics, topic)
		}
	}

	switch {
	case p.Factor() < 2: // not replicated
	case p.Floor == 1:
		r.Counts.MinISROne++
		note(&r.MinISROne)
	case p.Floor >= len(p.Target()) && !p.Reassigning():
		r.Counts.NoSpare++
		note(&r.NoSpare)
	}
}

// FloorWarnings name the replicated topics that one node's failure can harm.
func (r *Report) FloorWarnings() (all []string) {
	listed := func(topics []string) string {
		if len(topics) == 0 {
			return ""
		}
		return " (of " + cluster.Listed(slices.Sorted(slices.Values(topics))) + ")"
	}

	if c := r.Counts; c.MinISROne > 0 {
		all = append(all, fmt.Sprintf("%d of %d partitions%s have min.insync.replicas=1, and can acknowledge on one copy: "+
			"remove that setting from topics, run-time defaults and settings files", c.MinISROne, c.Total, listed(r.MinISROne)))
	}
	if c := r.Counts; c.NoSpare > 0 {
		all = append(all, fmt.Sprintf("%d of %d partitions%s need every replica for acks=all, so any restart stops their "+
			"writes: %s", c.NoSpare, c.Total, listed(r.NoSpare), floorCure))
	}
	return all
}
