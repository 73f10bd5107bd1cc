//go:build !sekali_portable

package vfs

import "golang.org/x/sys/unix"

// bypassCache sets O_DIRECT if the file system states an alignment for it that callers meet.
func (f *osFile) bypassCache() {
	if f.enter("fcntl") != nil {
		return
	}
	defer f.leave()
	var st unix.Statx_t
	if unix.Statx(f.fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st) != nil || st.Mask&unix.STATX_DIOALIGN == 0 ||
		st.Dio_offset_align == 0 || max(st.Dio_offset_align, st.Dio_mem_align) > directAlign {
		return
	}
	_, _ = unix.FcntlInt(uintptr(f.fd), unix.F_SETFL, unix.O_DIRECT) // without it writes are buffered, and as safe
}
