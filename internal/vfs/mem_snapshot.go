package vfs

// Snapshot returns another disk with all that was written to this one, flushed or not. The process of m lives on.
func (m *Mem) Snapshot() *Mem {
	old := m.d
	old.mu.Lock()
	defer old.mu.Unlock()
	t := old.durable.clone()
	for _, o := range old.pending {
		t.apply(o)
	}
	return old.revived(t, CrashPlan{KeepUnsynced: 100, SectorSize: sectorUnit})
}
