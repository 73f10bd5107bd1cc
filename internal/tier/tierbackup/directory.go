package tierbackup

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"sekali/internal/backup"
	"sekali/internal/vfs"
)

// CheckDirectory rejects a directory that cannot take a backup of the data directory.
func CheckDirectory(fs vfs.FS, target, data string) error {
	if within(target, data) {
		return fmt.Errorf("%s lies in the data directory: a backup belongs elsewhere, best on another disk", target)
	}
	return backup.Vacant(fs, target)
}

// within tells whether a path lies in a directory or is it.
func within(name, dir string) bool {
	a, errA := filepath.Abs(name)
	b, errB := filepath.Abs(dir)
	rel, err := filepath.Rel(resolved(b), resolved(a))
	return errors.Join(errA, errB, err) == nil && rel != ".." && !strings.HasPrefix(rel, "../")
}

// resolved follows the symbolic links in that part of a clean path that exists.
func resolved(name string) string {
	if found, err := filepath.EvalSymlinks(name); err == nil {
		return found
	}
	if parent := filepath.Dir(name); parent != name {
		return filepath.Join(resolved(parent), filepath.Base(name))
	}
	return name
}
