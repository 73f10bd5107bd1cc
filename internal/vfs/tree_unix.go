//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path"
)

// flushTree writes out every regular file and directory in and below dir, following symbolic links. An error does not
// end the walk. It skips what is removed meanwhile, and what this process may not open and so cannot have written.
func flushTree(dir string) error {
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	return flushBelow(dir, map[fileID]bool{})
}

func flushBelow(name string, seen map[fileID]bool) error {
	st, err := os.Stat(name)
	if err != nil || (!st.IsDir() && !st.Mode().IsRegular()) { // opening a pipe would block
		return ignoreUnreachable(err)
	}

	f, err := openOS(name, os.O_RDONLY, 0)
	if err != nil {
		return ignoreUnreachable(err)
	}
	if seen[f.id] && f.dir {
		return f.Close()
	}
	err = errors.Join(f.writeOut(), f.Close())
	if !f.dir {
		return err
	}

	seen[f.id] = true
	entries, listErr := os.ReadDir(name)
	err = errors.Join(err, ignoreUnreachable(listErr))
	for _, e := range entries {
		err = errors.Join(err, flushBelow(path.Join(name, e.Name()), seen))
	}
	return err
}

func ignoreUnreachable(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return IgnoreMissing(err)
}
