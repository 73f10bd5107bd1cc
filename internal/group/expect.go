package group

import "github.com/twmb/franz-go/pkg/kerr"

// checkFrom tests the condition of a transaction's offset. What the producer itself has staged does not count: it
// states the committed offset again when it repeats or replaces that.
func (s *shard) checkFrom(in *CommitIn, tp TP, from int64) *kerr.Error {
	k := tpKey{tp.Topic, tp.Partition}
	now, own := int64(-1), false
	if g := s.groups[in.Group]; g != nil {
		if !g.empty() {
			return kerr.NonEmptyGroup
		}

		// While another producer's transaction has an offset staged, the committed one may yet change.
		for pid, keys := range g.offsets.staged {
			_, staged := keys[k]
			own = own || staged
			if staged && pid != in.PID {
				return kerr.UnstableOffsetCommit
			}
		}

		if c, ok := g.offsets.live[k]; ok {
			now = c.offset
		}
	}

	switch {
	case s.flyingAt(in.Group, k):
		return kerr.UnstableOffsetCommit
	case now == from:
		return nil
	case own: // by its previous transaction, whose marker is on its way
		return kerr.UnstableOffsetCommit
	}
	return kerr.OffsetOutOfRange
}

// flyingAt reports whether an offset of the group for k, or its tombstone, is appended and not yet applied.
func (s *shard) flyingAt(group string, k tpKey) (flying bool) {
	if s.flyingOf(group) {
		s.flyingOffsets(func(r *recordKey) {
			matches := r.group == group && r.topic == k.topic && r.partition == k.partition
			flying = flying || matches
		})
	}
	return flying
}
