package vfs

// Reserved reports whether the blocks of the last Allocate of f, a file in dir, are safe from a full disk. They are not
// on a file system that reserves nothing, such as ext3, or that copies on write. It must not overlap a write.
func Reserved(fs FS, dir string, f File) bool {
	if in, ok := f.(*faultyFile); ok {
		f = in.f
	}
	if os, ok := f.(interface{ reserved() bool }); ok && !os.reserved() {
		return false
	}
	kind, _ := fs.Kind(dir) // an unknown one is not trusted
	return kind == "ext4" || kind == "xfs" || kind == "tmpfs" || kind == "mem"
}
