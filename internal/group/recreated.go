package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Most clients keep their position when a topic is deleted and created again under its name. They would skip the first
// records of the new topic, and commit that. So the members must give those partitions up and ask for their offsets
// anew, and until then they cannot commit there. The consumer protocol assigns by topic id, so its members give them up
// unasked. A classic group needs a rebalance.

// noteMissing marks those of the generation's topics that do not exist.
func (c *classic) noteMissing() {
	maps.DeleteFunc(c.missedIn, func(topic string, _ int32) bool { return !c.missed(topic) })

	for topic := range c.topics {
		if _, _, exists := c.g.s.m.topics.Lookup(topic); exists {
			continue
		}

		if c.missedIn == nil {
			c.missedIn = map[string]int32{}
		}
		c.missedIn[topic] = c.generation
	}
}

// noteAssignment follows the leader's assignment, which has a deleted topic if the leader's metadata is stale. A member
// finds no offset there, and would begin the next topic of that name wherever its auto.offset.reset says.
func (c *classic) noteAssignment() {
	if slices.ContainsFunc(c.members, c.isAssignedMissing) {
		c.noteMissing()
	}
}

// isAssignedMissing reports whether a member's assignment has a topic that does not exist.
func (c *classic) isAssignedMissing(m *member) bool {
	var assigned kmsg.ConsumerMemberAssignment
	if c.protocolType != typeConsumer || assigned.UnsafeReadFrom(m.assignment) != nil {
		return false
	}

	return slices.ContainsFunc(assigned.Topics, func(t kmsg.ConsumerMemberAssignmentTopic) bool {
		_, _, exists := c.g.s.m.topics.Lookup(t.Topic)
		return !exists && len(t.Partitions) > 0
	})
}

// missed reports whether a topic was missing during the present generation.
func (c *classic) missed(topic string) bool {
	generation, was := c.missedIn[topic]
	return was && generation == c.generation
}

// endIfRecreated begins a rebalance if a topic that the generation has missed exists again. It does not do so at the
// deletion, because some clients assign nothing at all while one of their topics is missing.
func (c *classic) endIfRecreated() {
	if c.state != stateStable && c.state != stateCompleting || c.g.converting != nil {
		return
	}

	for topic := range c.missedIn {
		if _, _, exists := c.g.s.m.topics.Lookup(topic); exists && c.missed(topic) {
			c.prepare()
			return
		}
	}
}

// checkRecreated rejects the offsets that may be positions in a deleted topic of the same name.
func (s *shard) checkRecreated(in *CommitIn, codes []*kerr.Error) {
	g := s.groups[in.Group]
	if g == nil {
		return
	}

	for i, tp := range in.TPs {
		switch {
		case codes[i] != nil:
		case g.consumer != nil:
			codes[i] = g.consumer.checkRecreated(in, tp)
		case g.classic.missed(tp.Topic):
			codes[i] = kerr.IllegalGeneration
			g.classic.endIfRecreated() // a change of the protocol may have held it up
		}
	}
}

func (c *consumerGroup) checkRecreated(in *CommitIn, tp TP) *kerr.Error {
	if b := c.g.baselines.byTopic[tp.Topic]; b == nil || b.TopicID != ([16]byte{}) {
		return nil
	}

	m := c.state.members[in.Member.Member]
	switch {
	case m == nil || c.g.ownerOf(tp, m.id) == m.id || !c.holdsDeleted(m):
		return nil
	case m.isClassic() || in.PID >= 0:
		return kerr.IllegalGeneration
	}
	return kerr.UnknownTopicOrPartition // the one error after which Java gives the partition up without a retry
}

// holdsDeleted reports whether a member has yet to give up a partition whose topic id is none of its subscription's.
func (c *consumerGroup) holdsDeleted(m *consumerMember) bool {
	current := map[[16]byte]bool{}
	for _, name := range c.state.topicsOf(m) {
		id, _, _ := c.g.s.m.topics.Lookup(name)
		current[id] = true
	}

	for _, held := range []epochMap{m.assigned, m.revoking} {
		for p := range held {
			if !current[p.id] {
				return true
			}
		}
	}
	return false
}
