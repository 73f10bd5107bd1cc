package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A position is an offset on which a program relies to process each record once. If it expired while the program is
// stopped or its partitions are quiet, every record below it would be processed again. This file has the exceptions to
// expiry for positions.

// neverExpires is the expiry time of an offset that was committed with a condition. It is stored in the field for a
// client's own retention, which every release honors.
const neverExpires = math.MaxInt64

// offsetMark says whether an offset is a position, where its other fields suggest the opposite.
type offsetMark byte

const (
	unmarked offsetMark = iota
	markPosition
	markOrdinary
	markPermanent // stands for neverExpires in an offset with a leader epoch, since no record has both fields
)

// markTag is the tagged field of an offset's record that holds its mark. Kafka and older releases skip it.
const markTag = 1000

func (m offsetMark) attach(v *kmsg.OffsetCommitValue) {
	if m != unmarked {
		v.Version = offsetValueMax
		v.UnknownTags.Set(markTag, []byte{byte(m)})
	}
}

func markOf(v *kmsg.OffsetCommitValue) (m offsetMark) {
	v.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == markTag && len(value) == 1 {
			m = offsetMark(value[0])
		}
	})
	return m
}

// isPosition reports whether a program may rely on c. Release a2ef75b marks nothing, and its positions hold only the
// number, so every unmarked offset of that form counts.
func (c *committed) isPosition() bool {
	switch {
	case c.expireMs >= 0:
		return c.expireMs == neverExpires
	case c.mark != unmarked:
		return c.mark != markOrdinary
	}
	return c.epoch < 0 && c.metadata == ""
}

func (c *committed) isPermanent() bool { return c.expireMs == neverExpires || c.mark == markPermanent }

// classify sets the mark of the new offset c, and keeps it from expiring sooner than a position that it replaces.
func (s *shard) classify(in *CommitIn, k tpKey, c *committed) {
	permanent := false
	if g := s.groups[in.Group]; g != nil && !c.isPermanent() {
		old, ok := g.offsets.live[k]
		replacesPosition := ok && old.isPosition()

		// A client's own retention does not apply to an offset that replaces a position or a staged one.
		if replacesPosition || g.offsets.isStaged(k) {
			c.expireMs = -1
		}

		// Once a permanent offset is committed or staged, its successors are permanent too.
		permanent = old.isPermanent()
		for _, keys := range g.offsets.staged {
			staged := keys[k]
			permanent = permanent || staged.isPermanent()
		}
	}

	switch {
	case !permanent:
		c.mark = s.markFor(in, k, c)
	case c.epoch < 0:
		c.expireMs = neverExpires
	default:
		c.mark = markPermanent
	}
}

// markFor returns the mark for the new offset c. A transaction's offset is a position, and so is one that replaces a
// position: a consumer that visits the group commits too. Any other offset of a member is ordinary.
func (s *shard) markFor(in *CommitIn, k tpKey, c *committed) offsetMark {
	position := in.PID >= 0 || in.Mirrored || (in.Generation < 0 && c.isPosition())
	if g := s.groups[in.Group]; g != nil && !position {
		old, ok := g.offsets.live[k]
		replacesPosition := ok && old.isPosition()
		position = replacesPosition || g.offsets.isStaged(k)
	}

	// A mark is stored only where the offset's other fields would say the opposite.
	switch {
	case c.expireMs >= 0 || position == c.isPosition():
		return unmarked
	case position:
		return markPosition
	}
	return markOrdinary
}

// logStarts is what Topics may offer in addition. Without it, only offsets marked neverExpires are kept.
type logStarts interface {
	// LogStart returns a partition's first offset, or a lower one if this node does not know it.
	LogStart(topic string, partition int32) int64
}

// fromStart is how far an offset lies above the start of its log: 0 if that is unknown, and negative if records were
// deleted unread.
func (s *shard) fromStart(k tpKey, offset int64) int64 {
	logs, ok := s.m.topics.(logStarts)
	if !ok || offset < 0 {
		return 0
	}
	return offset - logs.LogStart(k.topic, k.partition)
}

// keptTopics returns the topics whose offsets in g do not expire: if g has a position, those with records below one of
// their offsets. Ordinary offsets stay too, because a worker also goes on from those that former members left.
func (s *shard) keptTopics(g *group) map[string]bool {
	found := false
	for _, c := range g.offsets.live {
		if c.isPosition() {
			found = true
			break
		}
	}
	if !found {
		return nil
	}

	kept := map[string]bool{}
	for k, c := range g.offsets.live {
		kept[k.topic] = kept[k.topic] || s.fromStart(k, c.offset) > 0
	}
	return kept
}

// losesPlace reports whether a consumer could repeat or miss records unawares once these offsets of g are gone.
func (s *shard) losesPlace(g *group, keys []tpKey) bool {
	for _, k := range keys {
		if s.fromStart(k, g.offsets.live[k].offset) != 0 {
			return true
		}
	}
	return false
}
