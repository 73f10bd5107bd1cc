package metrics

import "sekali/internal/space"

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
