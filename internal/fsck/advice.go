package fsck

// A damaged file may still hold the only copy of its other records, and a backup is older than it. So no advice
// overwrites or removes one.
const (
	restoreFile = "move the file out of the directory and keep it, then restore it from a copy that has all its records"
	strayAdvice = "it may hold the only copy of its records: read it with sekali dump, and archive it before you free " +
		"its space"
)

// restoreOrRepair is the advice for a file that lacks acknowledged records.
func (k *checker) restoreOrRepair() string {
	return restoreFile + "; or leave it in place and accept the loss: " + k.repairCommand()
}

// logHelp is the advice for a segment that lacks acknowledged records.
func (p *partCheck) logHelp() string { return p.unlessCompacted(p.k.restoreOrRepair()) }

// unlessCompacted replaces the advice to restore segments if compaction may have changed the log since any copy. An
// older segment has records whose tombstones may be gone, and lacks those that were merged into it.
func (p *partCheck) unlessCompacted(restore string) string {
	if !p.holes {
		return restore
	}
	return "do not put an older segment into a compacted topic, since deleted keys could return; restore a whole " +
		"backup, or accept the loss: " + p.k.repairCommand()
}
