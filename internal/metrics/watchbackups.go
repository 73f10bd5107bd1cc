package metrics

// WatchBackups shows when the last backup through this node was complete, in Unix milliseconds. It is called once.
func (m *Metrics) WatchBackups(lastMs func() int64) {
	m.gauge("sekali_backup_timestamp_seconds",
		"When `sekali backup` or `DB.Backup` last wrote a whole backup through this node, or 0 if it has not since the "+
			"node started. Take the maximum over all nodes and over time.",
		func() int64 { return lastMs() / 1000 })
}
