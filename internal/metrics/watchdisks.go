package metrics

import (
	"sekali/internal/storage/space"
	"sekali/internal/storage/store"
)

// disks sends the free space of each disk.
func (s samples) disks(all map[string]space.Usage) {
	for disk, u := range all {
		full := int64(0)
		if u.Full {
			full = 1
		}
		s.gauge("sekali_disk_size_bytes", "Size of the file system.", u.Total, "disk", disk)
		s.gauge("sekali_disk_free_bytes", "Free space of the file system.", u.Free, "disk", disk)
		s.gauge("sekali_disk_needed_bytes",
			"The free space below which the node rejects records. Act when the free space nears it.",
			u.Needed, "disk", disk)
		s.gauge("sekali_disk_full", "1 while the node rejects records for lack of free space.", full, "disk", disk)
	}
}

// unlimitedTopics sends the size of the topics that are most likely to fill the disk.
func (s samples) unlimitedTopics(catalog *store.Catalog) {
	for _, t := range catalog.LargestUnlimited() {
		s.gauge("sekali_disk_unlimited_topic_bytes",
			"Size on this node of each of the five largest topics without a retention. Look here when the disk fills up.",
			t.Bytes, "topic", t.Name)
	}
}
