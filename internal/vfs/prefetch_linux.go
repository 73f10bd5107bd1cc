//go:build !sekali_portable

package vfs

import "golang.org/x/sys/unix"

func (f *osFile) prefetch(off, n int64) {
	if f.enter("prefetch") != nil {
		return
	}
	defer f.leave()

	_ = unix.Fadvise(f.fd, off, n, unix.FADV_WILLNEED) // the read that follows reports what is wrong
}
