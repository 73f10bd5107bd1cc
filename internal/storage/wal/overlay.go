package wal

import (
	"errors"
	"io"
	"os"
	"path"
	"sort"

	"sekali/internal/vfs"
)

// patch is an entry's place in its segment file and in the ring.
type patch struct{ pos, end, at int64 }

// overlay shows segment files with their entries written in.
type overlay struct {
	vfs.FS
	ring    string
	patches map[string][]patch // by path, ascending
}

// Overlay returns the file system as Replay would leave it, and what Replay would return, without a change. Segment
// files that have entries must be opened read-only through it, and cannot be mapped. Nobody may write the ring.
func (r *Reader) Overlay(locate Locate) (vfs.FS, Replayed, error) {
	o := &overlay{FS: r.fs, ring: path.Join(r.dir, RingFile), patches: map[string][]patch{}}
	p := newReplay(r.fs, locate)
	rep, err := r.Scan(func(e Entry) error {
		if t := p.targetOf(e); t != nil && e.Data != nil {
			o.patches[t.name] = append(o.patches[t.name], patch{e.Pos, e.Pos + int64(len(e.Data)), e.At})
		}
		return nil
	})
	if err != nil {
		return nil, Replayed{}, err
	}
	return o, p.result(rep), nil
}

// Stat implements vfs.FS.
func (o *overlay) Stat(name string) (vfs.Info, error) {
	st, err := o.FS.Stat(name)
	if list := o.patches[path.Clean(name)]; err == nil && list != nil {
		st.Size = max(st.Size, list[len(list)-1].end)
	}
	return st, err
}

// OpenFile implements vfs.FS.
func (o *overlay) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	list := o.patches[path.Clean(name)]
	if list == nil {
		return o.FS.OpenFile(name, flag, perm)
	}
	if flag != os.O_RDONLY {
		return nil, &os.PathError{Op: "open", Path: name, Err: errors.ErrUnsupported}
	}

	f, err := o.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	ring, err := o.FS.OpenFile(o.ring, os.O_RDONLY, 0)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &patchedFile{f, ring, list}, nil
}

type patchedFile struct {
	vfs.File
	ring    vfs.File
	patches []patch
}

// Size implements vfs.File.
func (f *patchedFile) Size() (int64, error) {
	size, err := f.File.Size()
	return max(size, f.patches[len(f.patches)-1].end), err
}

// ReadAt implements vfs.File.
func (f *patchedFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, err
	}

	// Entries may reach beyond the end of the file. What lies between reads as zeros.
	clear(b[n:])
	n = max(n, int(min(int64(len(b)), f.patches[len(f.patches)-1].end-off)))
	end := off + int64(n)
	for _, p := range f.patches[sort.Search(len(f.patches), func(i int) bool { return f.patches[i].end > off }):] {
		from, to := max(p.pos, off), min(p.end, end)
		if from >= to {
			break
		}
		if _, err := f.ring.ReadAt(b[from-off:to-off], p.at+from-p.pos); err != nil {
			return 0, err
		}
	}

	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Map implements vfs.File.
func (f *patchedFile) Map(int64) (*vfs.Mapping, error) { return nil, errors.ErrUnsupported }

// Close implements vfs.File.
func (f *patchedFile) Close() error { return errors.Join(f.File.Close(), f.ring.Close()) }
