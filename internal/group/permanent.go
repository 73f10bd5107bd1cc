package group

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An offset that was committed with a condition never expires, since a program relies on it to process each record
// once. Neither do the offsets that replace it.

// neverExpires is the expiry time of such an offset. It is stored in the field for a client's own retention, which
// every release honors.
const neverExpires = math.MaxInt64

// offsetMark is the content of markTag. Older releases have also stored the values 1 and 2, which mean nothing.
type offsetMark byte

const (
	unmarked      offsetMark = 0
	markPermanent offsetMark = 3 // stands for neverExpires in an offset with a leader epoch, since no record has both
)

// markTag is the tagged field of an offset's record that holds its mark. Kafka skips it.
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

func (c *committed) isPermanent() bool { return c.expireMs == neverExpires || c.mark == markPermanent }

// inheritPermanence makes the new offset c permanent if it follows a permanent one, committed or staged.
func (s *shard) inheritPermanence(id string, k tpKey, c *committed) {
	g := s.groups[id]
	if g == nil || c.isPermanent() {
		return
	}

	old := g.offsets.live[k]
	permanent := old.isPermanent()
	for _, keys := range g.offsets.staged {
		staged := keys[k]
		permanent = permanent || staged.isPermanent()
	}

	switch {
	case !permanent:
	case c.epoch < 0:
		c.expireMs = neverExpires
	default:
		c.expireMs, c.mark = -1, markPermanent
	}
}
