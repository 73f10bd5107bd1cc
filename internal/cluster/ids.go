package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sekali/internal/storage/idmap"
)

// A topic whose message ids count across partitions takes them only at a node that leads all its partitions. That is
// safe whatever is decided here; for it to happen, the partitions are one unit with one leader.

// ErrIDs rejects a change that the cluster cannot make for a topic with message ids.
var ErrIDs = errors.New("message ids")

// gatherPause is the least time between two gatherings of a topic: a leader that has resigned from one partition may be
// the only one that could lead all.
const gatherPause = 2 * time.Second

// parseIDs reads what placement needs of a topic's settings, which the store has checked.
func parseIDs(set map[string]string) (c idmap.Config) {
	value := func(name string) string { return strings.TrimSpace(set["sekali.dedup."+name]) }
	c.WindowMs, _ = strconv.ParseInt(value("window.ms"), 10, 64)
	if !c.On() {
		return idmap.Config{}
	}

	c.PerPartition = value("scope") == "partition"
	return c
}

// together reports whether the topic's partitions are one unit. t may be nil.
func (t *Topic) together() bool { return t != nil && t.ids.TopicWide() }

// placed returns the partitions that have a key.
func (t *Topic) placed() unit {
	if !slices.Contains(t.Partitions, nil) {
		return t.Partitions
	}
	return slices.DeleteFunc(slices.Clone(t.Partitions), func(p *Partition) bool { return p == nil })
}

// home returns the node of ids but skip that should lead the whole unit, or NoNode: it is in every ISR with a whole
// copy, and not demoted. One that lacks message ids comes last, and before it one whose start cut batches; otherwise
// one that leads more of it comes first. Unlike candidate it puts up with a cut, as prefer does: the node is proven in
// every partition, and may be the only one that takes ids.
func (u unit) home(v *View, ids []int32, skip int32) int32 {
	best, bestRank := NoNode, 0
	for _, id := range among(u[0].Replicas, ids) {
		rank := 4 * len(u) * len(u) * one(u.lacksIDs(id)) // more than all that is added below
		fit := id != skip && v.eligible(id) && !v.demoted(id)
		for _, p := range u {
			fit = fit && v.Proven(p, id) && !slices.Contains(p.Damaged, id)
			if fit {
				// The lowest rank wins. One cut partition outweighs leading all the others.
				rank += 2*len(u)*one(v.Node(id).cut[p.TP] && p.Leader != id) - one(p.Leader == id)
			}
		}
		if fit && (best == NoNode || rank < bestRank) {
			best, bestRank = id, rank
		}
	}
	return best
}

// home is unit.home for the partition that is edited; NoNode unless its topic is one unit.
func (e *edit) home(ids []int32, skip int32) int32 {
	if t := e.v.TopicByID(e.p.TP.Topic); t.together() {
		return t.placed().home(e.v, ids, skip)
	}
	return NoNode
}

// electAll elects a member of every ISR wherever it does not lead yet. It returns nil if it leads all.
func (u unit) electAll(v *View, id int32) *change {
	c, _ := u.decide(v, func(v *View, p *Partition) (*change, error) {
		if p.Leader == id {
			return nil, nil
		}
		e := v.edit(p)
		e.elect(id)
		return e.change(), nil
	})
	return c
}

// takeAlong adds to a resignation the other partitions of its unit, if the successor can lead them all.
func (e *edit) takeAlong(c *change) *change {
	if e.Leader != e.p.Leader && e.home([]int32{e.Leader}, NoNode) == e.Leader {
		others := slices.DeleteFunc(slices.Clone(e.v.TopicByID(e.p.TP.Topic).placed()),
			func(p *Partition) bool { return p.TP == e.p.TP })
		return c.join(others.electAll(e.v, e.Leader))
	}
	return c
}

// gather gives each topic that is one unit a single leader, where a node has caught up in all its partitions.
func (c *controller) gather(v *View, now time.Duration) (changes []*change) {
	maps.DeleteFunc(c.gathered, func(_ [16]byte, at time.Duration) bool { return now-at >= gatherPause })
	for t := range v.Topics() {
		if !t.together() {
			continue
		}

		u := t.placed()
		if _, paused := c.gathered[t.ID]; paused ||
			!slices.ContainsFunc(u, func(p *Partition) bool { return p.Leader != u[0].Leader }) {
			continue
		}

		if id := u.home(v, u[0].Replicas, NoNode); id != NoNode {
			c.gathered[t.ID] = now
			changes = append(changes, u.electAll(v, id))
		}
	}
	return changes
}

// align returns the next step that brings a topic which is one unit onto one list of replicas: the end of its
// reassignment, in all partitions at once, or the move of those that it had elsewhere before it got its window.
func align(v *View, t *Topic, s settings) *change {
	u := t.placed()
	c, _ := u.decide(v, func(v *View, p *Partition) (*change, error) { return reassign(v, p, u[0].Target(), s) })
	if c != nil {
		return c
	}

	// All partitions have the same target. The error of one that cannot finish yet keeps the others waiting.
	c, _ = u.decide(v, func(v *View, p *Partition) (*change, error) {
		if !p.Reassigning() {
			return nil, nil
		}
		if c := finish(v, p, s); c != nil {
			return c, nil
		}
		return nil, ErrNoCandidate
	})
	return c
}

// sameRows makes the replicas of a unit's new partitions those of its first, or tests that they were asked for so.
func sameRows(t *Topic, rows [][]int32, asked bool) error {
	want := rows[0]
	if first := t.partition(0); first != nil {
		want = first.Target()
	}

	for i, row := range rows {
		if asked && !slices.Equal(row, want) {
			return fmt.Errorf("%w: with sekali.dedup.scope=topic all partitions have the same replicas, %v, not %v",
				ErrAssignment, want, row)
		}
		if !asked {
			rows[i] = want
		}
	}
	return nil
}

// checkWhole tests that reassignments do not part the unit of one of them.
func checkWhole(v *View, r *Reassignment, all []Reassignment) error {
	t := v.TopicByID(r.TP.Topic)
	if !t.together() || r.Replicas == nil {
		return nil
	}

	for _, p := range t.placed() {
		target := p.Target()
		if i := slices.IndexFunc(all, func(other Reassignment) bool { return other.TP == p.TP }); i >= 0 {
			target = all[i].Replicas
		}
		if !slices.Equal(target, r.Replicas) {
			return fmt.Errorf("%w: with sekali.dedup.scope=topic all partitions have the same replicas; reassign all %d "+
				"to the same list in one request", ErrAssignment, len(t.Partitions))
		}
	}
	return nil
}

// ids returns the settings of message ids that new partitions get.
func (p *Placement) ids(t *Topic) idmap.Config {
	if t != nil {
		return t.ids
	}
	return parseIDs(p.Settings)
}

// CheckIDs tests that a topic can have message ids: every node must know them. The error wraps ErrIDs.
func (v *View) CheckIDs() error {
	if v.Level() < LevelBeyondKafka {
		return fmt.Errorf("%w need the feature level %d, and the cluster has %d: every node must have started with "+
			"this release", ErrIDs, LevelBeyondKafka, v.Level())
	}
	return nil
}
