package vfs

// OtherDevice reports whether two names are known to lead to different file systems.
func OtherDevice(fsys FS, a, b string) bool {
	d, ok := fsys.(interface{ otherDevice(a, b string) bool })
	return ok && d.otherDevice(a, b)
}

// AllocateRange is File.Allocate for n bytes from off. Where the system can, it leaves the bytes before off alone, for
// which XFS would want free space although they have their blocks.
func AllocateRange(f File, off, n int64) error {
	if r, ok := f.(interface{ allocateRange(off, n int64) error }); ok {
		return r.allocateRange(off, n)
	}
	return f.Allocate(off + n)
}
