package group

import "math"

// A worker that joins no group cannot show that it is alive: while its partitions are quiet it commits nothing. If its
// offset expired, it would process every record below it again. This file exempts such workers from expiry.

// neverExpires is the expiry time of an offset that was committed with a condition. It is stored in the field for a
// client's own retention, which every release honors.
const neverExpires = math.MaxInt64

// logStarts is what Topics may offer in addition. Without it, only offsets marked neverExpires are kept.
type logStarts interface {
	// LogStart returns a partition's first offset, or a lower one if this node does not know it.
	LogStart(topic string, partition int32) int64
}

// holdsPositions reports whether a worker may depend on the offsets of g: one of them looks like a worker's, and one
// has records below it. All are then kept, because the worker also goes on from those that former members left.
func (s *shard) holdsPositions(g *group) bool {
	logs, ok := s.m.topics.(logStarts)
	if !ok || !g.empty() {
		return false
	}
	worker, records := false, false
	for k, c := range g.offsets.live {
		worker = worker || g.mayBePosition(k, &c)
		records = records || logs.LogStart(k.topic, k.partition) < c.offset
		if worker && records {
			return true
		}
	}
	return false
}

// mayBePosition reports whether an offset of an empty group may be a worker's. One that an operator has set, or that
// release a2ef75b stored, has no mark: it was committed while the group was empty, and holds only the number.
func (g *group) mayBePosition(k tpKey, c *committed) bool {
	if c.expireMs >= 0 {
		return c.expireMs == neverExpires
	}
	emptySince, _ := g.expiresSince(k.topic, c)
	return c.timeMs >= emptySince && c.epoch < 0 && c.metadata == ""
}
