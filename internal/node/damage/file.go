package damage

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"

	"sekali/internal/storage/checkpoint"
	"sekali/internal/vfs"
)

// file is the stored list. It exists only while the list has entries.
type file struct {
	fs  vfs.FS
	dir string
	log *slog.Logger

	holds  []span
	stale  bool // it has no valid entries, or its last write has failed
	warned bool // of the present run of failed writes
}

func (f *file) path() string { return path.Join(f.dir, checkpoint.DamageFile) }

func (f *file) read() []span {
	content, err := vfs.ReadFile(f.fs, f.path())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	// A file that cannot be read now may be whole, so it stays for the next start unless new damage replaces it.
	var ranges []span
	if err == nil {
		err = json.Unmarshal(content, &ranges)
		f.stale = err != nil || len(ranges) == 0
	}
	if err != nil {
		f.log.Warn("the list of damaged records is unreadable; the status shows them when they are next read",
			"path", f.path(), "err", err, "help", "to find them now, stop the node and run: sekali check "+f.dir)
		return nil
	}

	f.holds = slices.Clone(ranges)
	return ranges
}

// write makes the file hold the ranges, which the caller does not change afterwards.
func (f *file) write(ranges []span) {
	if !f.stale && slices.Equal(ranges, f.holds) {
		return
	}

	err := f.replace(ranges)
	if err != nil && !f.warned {
		f.log.Warn("the list of damaged records cannot be stored; trying again", "path", f.path(), "err", err)
	}
	f.holds, f.stale, f.warned = ranges, err != nil, err != nil
}

func (f *file) replace(ranges []span) error {
	if len(ranges) == 0 {
		// The removal needs no flush: if a crash brings the file back, its ranges are found whole once more.
		return vfs.IgnoreMissing(f.fs.Remove(f.path()))
	}

	content, err := json.Marshal(ranges)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(f.fs, f.dir, checkpoint.DamageFile, append(content, '\n'))
}
