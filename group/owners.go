package group

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
)

// ownersCheckedMax bounds the partitions of one commit whose owners are looked up, and so the time that this takes.
const ownersCheckedMax = 64

// commitDone gets the codes of a commit, and a guard if nothing was written yet.
type commitDone = func(codes []*kerr.Error, guard uint64)

// checkOwner looks for a partition of a member's transaction that is assigned to another member. The generation proves
// only that the sender is in the group, so Kafka accepts such a commit, and both members process the records. It
// returns done, extended to report the first such partition once its offset is staged.
//
// A partition without an owner does not count: in a cooperative rebalance, its former owner commits it at that stage.
func (s *shard) checkOwner(in *CommitIn, codes []*kerr.Error, done commitDone) commitDone {
	g, told := s.groups[in.Group], s.m.cfg.Events.NotOwner
	if g == nil || told == nil || in.PID < 0 || in.Generation < 0 {
		return done
	}

	for i, tp := range in.TPs[:min(len(in.TPs), ownersCheckedMax)] {
		if codes[i] != nil {
			continue
		}

		if sender, owner, found := g.otherOwner(in.Member.Member, tp); found {
			return reportStaged(i, func() { told(g.id, tp, sender, owner) }, done)
		}
	}
	return done
}

// reportStaged calls report before done if the offset at a place of the commit was written.
func reportStaged(place int, report func(), done commitDone) commitDone {
	return func(codes []*kerr.Error, guard uint64) {
		if guard == 0 && codes[place] == nil {
			report()
		}
		done(codes, guard)
	}
}

// otherOwner finds the member that has a partition, unless that is the member with this id.
func (g *group) otherOwner(id string, tp TP) (sender, owner MemberInfo, found bool) {
	if g.consumer != nil {
		return g.consumer.otherOwner(id, tp)
	}
	return g.classic.otherOwner(id, tp)
}

func (c *consumerGroup) otherOwner(id string, tp TP) (sender, owner MemberInfo, found bool) {
	if tp.ID == ([16]byte{}) {
		tp.ID, _, _ = c.g.s.m.topics.Lookup(tp.Topic)
	}

	ownerID, owned := c.state.owner[partitionKey{tp.ID, tp.Partition}]
	if !owned || ownerID == id {
		return sender, owner, false
	}

	m, other := c.state.members[id], c.state.members[ownerID]
	if m == nil || other == nil {
		return sender, owner, false
	}
	return memberNames(m.id, m.clientID, m.host), memberNames(other.id, other.clientID, other.host), true
}

func (c *classic) otherOwner(id string, tp TP) (sender, owner MemberInfo, found bool) {
	// While the group waits for its leader's assignment, the members still have those of the previous generation.
	m := c.byID[id]
	if m == nil || c.protocolType != typeConsumer || c.state == stateCompleting || assigns(m.assignment, tp) {
		return sender, owner, false
	}

	for _, other := range c.members {
		if assigns(other.assignment, tp) {
			return memberNames(m.id, m.clientID, m.host), memberNames(other.id, other.clientID, other.host), true
		}
	}
	return sender, owner, false
}

func memberNames(id, clientID, host string) MemberInfo {
	return MemberInfo{Member: id, ClientID: clientID, Host: host}
}

// assigns reports whether the assignment of a classic consumer has a partition. It runs for each commit of a
// transaction, so unlike decodeAssignment it allocates nothing.
func assigns(assignment []byte, tp TP) bool {
	r := kbin.Reader{Src: assignment}
	r.Int16() // all versions begin with the topics

	for topics := r.ArrayLen(); topics > 0 && r.Ok(); topics-- {
		topic := r.Span(int(r.Int16()))
		partitions := r.Span(4 * max(int(r.ArrayLen()), 0))
		if string(topic) != tp.Topic {
			continue
		}

		for ; len(partitions) > 0; partitions = partitions[4:] {
			if int32(binary.BigEndian.Uint32(partitions)) == tp.Partition {
				return true
			}
		}
	}
	return false
}
