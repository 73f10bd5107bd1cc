package store

import (
	"path"

	"sekali/internal/base/retention"
	"sekali/internal/vfs"
)

// mayHideAborts reports whether a log without a plog.AbortedFile has to be read for its aborts, even if it has no trace
// of a transaction. Releases up to 0.3.0 write that file only after an abort, so their directories, which have no
// ClockFile, are trusted once. An upgrade would otherwise read every log before it serves.
func mayHideAborts(s *Store) bool {
	upgraded, err := vfs.Exists(s.c.FS, path.Join(s.c.Dir, retention.ClockFile))
	return s.records["__transaction_state"].Partitions > 0 && (upgraded || err != nil || s.adopting || s.renewed > 0)
}
