package vfs

// Prefetch begins to read a range of a file into the page cache, and does not wait. Ranges that are announced together
// are read side by side. It does nothing where the system or the kind of file cannot.
func Prefetch(f File, off, n int64) {
	if p, ok := f.(interface{ prefetch(off, n int64) }); ok {
		p.prefetch(off, n)
	}
}
