package recycle

import (
	"errors"
	"io"
	"os"
	"path"
	"strings"
	"sync"

	"sekali/internal/vfs"
)

// View returns fs with the segment files as Settle would leave them, for Stat and for reading. It lists each directory
// once, and so is for one pass of a program that changes nothing.
func View(fs vfs.FS) vfs.FS { return &view{FS: fs, dirs: map[string]listing{}} }

type view struct {
	vfs.FS

	mu   sync.Mutex
	dirs map[string]listing
}

// beside returns the listing of a file's directory, or nil if the file cannot be a recycled one.
func (v *view) beside(name string) (names listing, err error) {
	if !strings.HasSuffix(name, logSuffix) {
		return nil, nil
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	names, known := v.dirs[path.Dir(name)]
	if !known {
		if names, err = list(v.FS, path.Dir(name)); err == nil {
			v.dirs[path.Dir(name)] = names
		}
	}
	return names, err
}

// OpenFile implements vfs.FS.
func (v *view) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	f, err := v.FS.OpenFile(name, flag, perm)
	if err != nil || flag != os.O_RDONLY {
		return f, err
	}

	names, err := v.beside(name)
	if names != nil && err == nil {
		var x extent
		var ok bool
		if x, ok, err = names.measure(f, path.Base(name)); ok {
			return shortened{f, x.length}, nil
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Stat implements vfs.FS.
func (v *view) Stat(name string) (vfs.Info, error) {
	st, err := v.FS.Stat(name)
	if err != nil {
		return st, err
	}
	if names, err := v.beside(name); names == nil {
		return st, err
	}

	f, err := v.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return st, err
	}
	st.Size, err = f.Size()
	return st, errors.Join(err, f.Close())
}

type shortened struct {
	vfs.File
	length int64
}

// Size implements vfs.File.
func (f shortened) Size() (int64, error) { return f.length, nil }

// ReadAt implements vfs.File.
func (f shortened) ReadAt(p []byte, off int64) (int, error) {
	return io.NewSectionReader(f.File, 0, f.length).ReadAt(p, off)
}

// Map implements vfs.File.
func (f shortened) Map(size int64) (*vfs.Mapping, error) { return f.File.Map(min(size, f.length)) }
