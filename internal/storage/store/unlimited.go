package store

import (
	"cmp"
	"slices"
	"strings"
)

// unlimitedMax bounds the topics that LargestUnlimited returns, so that they fit into a message.
const unlimitedMax = 5

// TopicSize is the space that a topic's segments take on this node.
type TopicSize struct {
	Name  string
	Bytes int64
}

// LargestUnlimited returns the largest of the topics whose records never leave this node's disk, the largest first. It
// takes no lock.
func (c *Catalog) LargestUnlimited() []TopicSize {
	var all []TopicSize
	for name, t := range c.ByName {
		if t.Internal || t.Config.limitsDisk() {
			continue
		}

		size := TopicSize{Name: name}
		for _, l := range t.Partitions {
			if l != nil && l.Err() == nil {
				size.Bytes += l.Size()
			}
		}
		if size.Bytes > 0 {
			all = append(all, size)
		}
	}

	slices.SortFunc(all, func(a, b TopicSize) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Name, b.Name))
	})
	return all[:min(len(all), unlimitedMax)]
}

// limitsDisk reports whether retention, compaction or tiering takes old records off the disk.
func (c *TopicConfig) limitsDisk() bool {
	expires := c.Delete && (c.RetainMs >= 0 || c.RetainBytes >= 0)
	movesToBucket := c.Tier.On && (c.Tier.LocalMs >= 0 || c.Tier.LocalBytes >= 0)
	return expires || movesToBucket || c.Compact
}
