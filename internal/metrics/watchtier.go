package metrics

import (
	"sekali/internal/clock"
	"sekali/internal/tier/tierstatus"
)

// WatchTier shows the state of tiering from now on. A node with tiering calls it once.
func (m *Metrics) WatchTier(status func() *tierstatus.Node, clk clock.Clock) {
	m.registerDeadlined("tier", sampler(func(out samples) { out.tier(status()) }), clk)
}

func (s samples) tier(n *tierstatus.Node) {
	var sum tierstatus.Sizes
	var blocked, bad int64
	for _, p := range n.Partitions {
		sum.Add(p)
		blocked += oneIf(p.Blocked != "")
		bad += int64(p.BadObjects)
	}

	s.gauge("sekali_tier_partitions", "Tiered partitions that this node leads.", int64(len(n.Partitions)))
	s.gauge("sekali_tier_blocked_partitions",
		"Partitions whose uploads wait for an open transaction, or after an error.", blocked)
	s.gauge("sekali_tier_local_bytes", "Bytes of tiered partitions on this node's disk.", sum.LocalBytes)
	s.gauge("sekali_tier_remote_bytes", "Bytes of tiered partitions in the bucket.", sum.RemoteBytes)
	s.gauge("sekali_tier_due_bytes", "Bytes of tiered partitions that are due for upload.", sum.DueBytes)
	s.gauge("sekali_tier_cache_bytes", "Bytes from the bucket that are cached in memory.", n.CacheBytes)
	s.gauge("sekali_tier_read_only",
		"1 while this node only reads the bucket, because it lacks the bucket's ownership.",
		oneIf(n.Claim == tierstatus.Missing))
	s.counter("sekali_tier_read_errors_total", "Failed downloads, and missing or damaged objects.", n.ReadErrors)

	s.gauge("sekali_tier_backup_timestamp_seconds",
		"Time of the newest backup that this node knows of, or 0 if there is none. Take the maximum over all nodes.",
		n.Backup.TimeMs/1000)
	s.gauge("sekali_tier_backup_interval_seconds", "Time between automatic backups, or 0 if they are off.",
		max(0, (n.Backup.IntervalMs+999)/1000))
	s.gauge("sekali_tier_backup_failed", "1 if this node's last attempt at a backup failed.", oneIf(n.Backup.Error != ""))

	s.gauge("sekali_tier_bad_objects", "Objects that are missing or damaged in the bucket.", bad)
	s.counter("sekali_tier_reuploads_total", "Missing or damaged objects that were replaced from the disk.", n.Reuploads)
	s.counter("sekali_tier_scrubbed_bytes_total",
		"Bytes that the background scrub has read from the bucket.", n.ScrubbedBytes)
	s.gauge("sekali_tier_sweep_failed",
		"1 if this node's last garbage collection in the bucket failed.", oneIf(n.Sweep.Error != ""))

	t := n.Traffic
	s.gauge("sekali_tier_last_request_failed",
		"1 from a failed request to the bucket until a request succeeds.", oneIf(t.LastError != ""))
	s.counter("sekali_tier_uploaded_bytes_total", "Bytes stored in the bucket.", t.Put.Bytes)
	s.counter("sekali_tier_downloaded_bytes_total", "Bytes read from the bucket.", t.Get.Bytes)
	for kind, r := range map[string]tierstatus.Requests{"put": t.Put, "get": t.Get, "list": t.List, "delete": t.Delete} {
		s.counter("sekali_tier_requests_total",
			"Requests to the bucket. `kind` is `put`, `get`, `list` or `delete`.", r.Total, "kind", kind)
		s.counter("sekali_tier_request_errors_total", "Requests to the bucket that failed.", r.Failed, "kind", kind)
	}
}
