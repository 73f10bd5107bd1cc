//go:build !sekali_portable

package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// takesDirect reports whether the file system states an alignment for O_DIRECT that callers meet.
func (f *osFile) takesDirect() bool {
	if f.enter("statx") != nil {
		return false
	}
	defer f.leave()

	var st unix.Statx_t
	if unix.Statx(f.fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &st) != nil || st.Mask&unix.STATX_DIOALIGN == 0 {
		return false
	}
	return st.Dio_offset_align != 0 && max(st.Dio_offset_align, st.Dio_mem_align) <= DirectAlign
}

func (f *osFile) bypassCache() {
	if !f.takesDirect() || f.enter("fcntl") != nil {
		return
	}
	defer f.leave()
	_, _ = unix.FcntlInt(uintptr(f.fd), unix.F_SETFL, unix.O_DIRECT) // without it writes are buffered, and as safe
}

// writeDirect needs a descriptor of its own, since O_DIRECT would also apply to the reads of f. It opens one for each
// call, so that the number of open files does not grow with that of the partitions.
func (f *osFile) writeDirect(blocks [][]byte, off int64) error {
	if err := f.enter("write"); err != nil {
		return err
	}
	defer f.leave()

	direct, err := openOS(f.name, unix.O_RDWR, 0)
	if err != nil {
		return errors.ErrUnsupported
	}
	_, err = unix.FcntlInt(uintptr(direct.fd), unix.F_SETFL, unix.O_DIRECT)
	if err != nil || direct.id != f.id { // another file may have the name by now
		return errors.Join(errors.ErrUnsupported, direct.Close())
	}

	n, err := direct.WritevAt(blocks, off)
	if n == 0 && errors.Is(err, unix.EINVAL) {
		err = errors.ErrUnsupported
	}
	return errors.Join(err, direct.Close())
}
