package idmap

import "fmt"

// Remedy names the settings with which a node would have room, if it needs more bytes than its limit and holds so many
// partitions of a topic with this configuration.
func (c Config) Remedy(partitions, needed, limit int64) string {
	text := fmt.Sprintf("restart it with sekali.dedup.memory.bytes=%d or more, or ", needed)
	if step := partitions * BytesPerID; step > 0 {
		if fits := int64(c.MaxIDs) - (needed-limit+step-1)/step; fits > 0 {
			return text + fmt.Sprintf("give this topic sekali.dedup.max.ids=%d or less", fits)
		}
	}
	return text + "lower sekali.dedup.max.ids of other topics"
}
