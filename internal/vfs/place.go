package vfs

import "path"

// Place tells a file from its copies. The zero value is an unknown place.
type Place struct {
	// Inode and Born last through a rename, and a mount on any host or path. A copy gets others, except for a snapshot
	// of the whole file system.
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born,omitempty"` // nanoseconds; 0: not known
	// Mount names the running kernel and its device. A snapshot has another, and so has the original after a reboot.
	Mount string `json:"mount,omitempty"`
}

// SameFile reports whether two places show one file, or a snapshot of it.
func (p Place) SameFile(q Place) bool {
	return p.Inode == q.Inode && (p.Born == q.Born || p.Born == 0 || q.Born == 0)
}

// Locate returns the place of a file or directory, as far as the file system tells it. It follows symbolic links.
func Locate(fsys FS, name string) (Place, error) {
	if l, ok := fsys.(interface{ locate(string) (Place, error) }); ok {
		return l.locate(name)
	}
	return Place{}, nil
}

// LeadsOut reports whether a symbolic link or a mount lies on the way from dir to a relative name, so that a copy of
// dir may share what is there.
func LeadsOut(fsys FS, dir, name string) bool {
	l, ok := fsys.(interface{ isLink(string) bool })
	for name = path.Clean(name); ok && name != "."; name = path.Dir(name) {
		if full := path.Join(dir, name); l.isLink(full) || OtherDevice(fsys, dir, full) {
			return true
		}
	}
	return false
}
