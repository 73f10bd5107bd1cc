package group

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
)

// ByMember reports whether a commit of offsets names a generation of its group.
func (in *CommitIn) ByMember() bool { return in.Generation >= 0 && !in.isClaim() }

// checkOwner rejects all offsets of a transaction whose worker has lost one of their partitions. Every client aborts
// after ILLEGAL_GENERATION, so the records that the worker has written never count.
func (s *shard) checkOwner(in *CommitIn, codes []*kerr.Error) {
	g := s.groups[in.Group]
	if g == nil {
		return
	}

	g.offsets.workers.membersCommit = g.offsets.workers.membersCommit || in.ByMember()
	if in.PID < 0 || in.From != nil { // a conditional commit says itself where its worker began
		return
	}

	if in.ByMember() {
		delete(g.offsets.workers.byPID, in.PID) // no rebalance needs to wait for it
	}

	if in.ByMember() && g.namesForeign(in, codes) || !in.ByMember() && g.losesHandover(in, codes) {
		fillRest(codes, kerr.IllegalGeneration)
	}
}

// namesForeign reports whether a member commits a partition that is assigned to another. Its generation proves only
// that it is in the group. A partition without an owner does not count: in a cooperative rebalance, its former owner
// commits it at that stage.
func (g *group) namesForeign(in *CommitIn, codes []*kerr.Error) bool {
	// While the group waits for its leader's assignment, the members still have those of the previous generation.
	if g.classic != nil && g.classic.state == stateCompleting {
		return false
	}

	for i, tp := range in.TPs {
		if codes[i] != nil {
			continue
		}
		if owner := g.ownerOf(tp, in.Member.Member); owner != "" && owner != in.Member.Member {
			return true
		}
	}
	return false
}

// ownerOf returns the id of the member that has a partition, or "". It looks at the likely member first, which also
// counts if an assignor has given the partition to several.
func (g *group) ownerOf(tp TP, likely string) string {
	if g.consumer != nil {
		if tp.ID == ([16]byte{}) {
			tp.ID, _, _ = g.s.m.topics.Lookup(tp.Topic)
		}
		return g.consumer.state.owner[partitionKey{tp.ID, tp.Partition}]
	}

	c := g.classic
	if c.protocolType != typeConsumer {
		return ""
	}
	if m := c.byID[likely]; m != nil && assigns(m.assignment, tp) {
		return likely
	}

	for _, m := range c.members {
		if assigns(m.assignment, tp) {
			return m.id
		}
	}
	return ""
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
