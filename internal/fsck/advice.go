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
