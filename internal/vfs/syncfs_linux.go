//go:build !sekali_portable

package vfs

import (
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// wholeSync owns one descriptor: syncfs tells an error once per descriptor that was open before it happened, so the
// one used for SyncAll stays open from call to call.
type wholeSync struct {
	mu  sync.Mutex
	dir string
	all *osFile
}

// release closes the descriptor. The next SyncAll opens another.
func (w *wholeSync) release() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.all != nil {
		_ = w.all.Close() // it was only read
		w.all = nil
	}
}

// Walks implements walker.
func (*osFS) Walks() bool { return !syncfsReportsErrors(kernelRelease()) }

var kernelRelease = sync.OnceValue(func() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
})

// syncfsReportsErrors is true from Linux 5.17 on. Before, syncfs can succeed although the file system has failed to
// write its journal.
func syncfsReportsErrors(release string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return major > 5 || (major == 5 && minor >= 17)
}

func (o *osFS) SyncAll(dir string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := o.anchor(dir); err != nil {
		return err
	}

	if err := retry(func() error { return unix.Syncfs(o.all.fd) }); err != nil {
		return pathErr("syncfs", dir, err)
	}
	if o.Walks() {
		return flushTree(dir) // the pages are written by now; this collects the errors
	}
	return nil
}

// anchor makes all a descriptor of the directory that now bears the name dir; under mu.
func (o *osFS) anchor(dir string) error {
	if o.all != nil && o.dir == dir && sameFile(o.all.fd, dir) {
		return nil
	}

	f, err := openOS(dir, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	if o.all != nil {
		err = o.all.Close()
	}
	o.dir, o.all = dir, f
	return err
}
