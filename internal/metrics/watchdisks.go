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
		s.gauge("sekali_disk_free_bytes", "Free space of the file system, for an ordinary user.", u.Free, "disk", disk)
		s.gauge("sekali_disk_needed_bytes", "Free space below which the disk counts as full.", u.Needed, "disk", disk)
		s.gauge("sekali_disk_full", "1 while writes are rejected for lack of free space.", full, "disk", disk)
	}
}
