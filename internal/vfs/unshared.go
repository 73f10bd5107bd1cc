package vfs

// Unshared reports whether f is the only way to its bytes: the file has one name, and no process has it open otherwise
// or mapped. It is false where that cannot be told.
func Unshared(f File) bool {
	if in, ok := f.(*faultyFile); ok {
		f = in.f
	}
	u, ok := f.(interface{ unshared() bool })
	return ok && u.unshared()
}

func (f *memFile) unshared() bool {
	f.m.d.mu.Lock()
	defer f.m.d.mu.Unlock()
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	return f.n.refs == 1 && len(f.n.maps) == 0
}
