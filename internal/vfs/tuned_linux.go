//go:build !sekali_portable

package vfs

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

// flushState is empty: the kernel itself reports a failed write-back to every descriptor of the file.
type flushState struct{} //nolint:unused // the type of a field that only the portable build reads

func (*osFile) opened() {}

// writeOut is the flush of one file during flushTree.
func (f *osFile) writeOut() error { return f.Datasync() }

func (f *osFile) Allocate(size int64) error { return f.allocateRange(0, size) }

func (f *osFile) allocateRange(off, size int64) error {
	if err := f.enter("allocate"); err != nil {
		return err
	}
	defer f.leave()
	if size == 0 {
		return nil
	}

	err := retry(func() error { return unix.Fallocate(f.fd, unix.FALLOC_FL_KEEP_SIZE, off, size) })
	f.allocated = err == nil
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.ENOSYS) {
		return pathErr("allocate", f.name, err)
	}
	return nil
}

func (f *osFile) StartWriteback(off, n int64) error {
	if err := f.enter("writeback"); err != nil {
		return err
	}
	defer f.leave()
	if n == 0 || f.dir { // the call takes 0 for "to the end"
		return nil
	}

	for {
		err := unix.SyncFileRange(f.fd, off, n, unix.SYNC_FILE_RANGE_WRITE)
		switch err {
		case unix.EINTR:
			continue
		case nil, unix.ENOSYS, unix.ESPIPE:
			return nil
		}
		return pathErr("writeback", f.name, err)
	}
}

func (f *osFile) Datasync() error {
	if err := f.enter("sync"); err != nil {
		return err
	}
	defer f.leave()

	for {
		var err error
		if f.dir {
			err = unix.Fsync(f.fd)
		} else {
			err = unix.Fdatasync(f.fd)
		}
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return pathErr("sync", f.name, err)
		}
		return nil
	}
}

func (f *osFile) Uncache(off, n int64) error {
	if err := f.enter("uncache"); err != nil {
		return err
	}
	defer f.leave()

	size, err := f.size()
	if err != nil {
		return err
	}
	if off < 0 || n < 0 {
		return pathErr("uncache", f.name, unix.EINVAL)
	}

	end := size
	if n > 0 {
		end = min(off+n, size)
	}
	from := off &^ (pageSize - 1)
	if from >= end {
		return nil
	}
	end = (end + pageSize - 1) &^ (pageSize - 1) // a page counts only if the range covers all of it
	length := end - from
	if end >= size {
		length = 0 // to the end of the file, however large its last folio is
	}

	// The advice may be ignored, so the pages are looked up after each try.
	for range uncacheTries {
		advise := func() error { return unix.Fadvise(f.fd, from, length, unix.FADV_DONTNEED) }
		if err := retry(advise); err != nil {
			return pathErr("uncache", f.name, err)
		}
		cached, err := anyCached(f.fd, from, end-from)
		if err != nil {
			return pathErr("uncache", f.name, err)
		}
		if !cached {
			return nil
		}
	}
	return pathErr("uncache", f.name, ErrCached)
}

// anyCached maps a range without touching it and asks for its pages.
func anyCached(fd int, off, n int64) (bool, error) {
	b, err := unix.Mmap(fd, off, int(n), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false, err
	}
	cached, err := residency(b, false)
	return cached, errors.Join(err, unix.Munmap(b))
}

func residentOS(b []byte) bool {
	absent, err := residency(b, true)
	return err == nil && !absent
}

// loadOS needs Linux 5.14. If it fails, the pages are left to their faults.
func loadOS(b []byte) { _ = unix.Madvise(b, unix.MADV_POPULATE_READ) }

// residency asks mincore about the pages of b, which begins on a page border. With absent it reports whether any
// page is not in memory, without whether any is. It allocates nothing.
func residency(b []byte, absent bool) (bool, error) {
	var vec [mincorePages]byte
	for len(b) > 0 {
		n := min(len(b), mincorePages*int(pageSize))
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&b[0])), uintptr(n),
			uintptr(unsafe.Pointer(&vec[0])))
		if errno == unix.EAGAIN {
			continue
		}
		if errno != 0 {
			return false, errno
		}
		for _, v := range vec[:(int64(n)+pageSize-1)/pageSize] {
			if (v&1 == 0) == absent {
				return true, nil
			}
		}
		b = b[n:]
	}
	return false, nil
}
