//go:build linux || darwin

package vfs

import (
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"sekali/internal/check"
)

func (f *osFile) Map(size int64) (*Mapping, error) {
	if err := f.enter("map"); err != nil {
		return nil, err
	}
	defer f.leave()
	if size <= 0 {
		return nil, pathErr("map", f.name, unix.EINVAL)
	}
	b, err := unix.Mmap(f.fd, 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, pathErr("map", f.name, err)
	}
	return &Mapping{b: b, unmap: unmapOS, resid: residentOS, load: loadOS, scatter: scatterOS}, nil
}

// scatterOS is only advice: if it fails, reads cost more.
func scatterOS(b []byte) { _ = unix.Madvise(b, unix.MADV_RANDOM) }

// poisoned holds the last regions unmapped under check.Costly: their addresses stay taken and unreadable for a
// while, so that a reader who came too late meets a fault and not the bytes of another file.
var poisoned struct {
	mu   sync.Mutex
	ring [poisonedMaps][]byte
	next int
}

func unmapOS(b []byte) error {
	if check.Costly {
		_, err := unix.MmapPtr(-1, 0, unsafe.Pointer(&b[0]), uintptr(len(b)), unix.PROT_NONE,
			unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_FIXED|unix.MAP_NORESERVE)
		if err != nil {
			return os.NewSyscallError("mmap", err)
		}
		poisoned.mu.Lock()
		i := poisoned.next % poisonedMaps
		b, poisoned.ring[i] = poisoned.ring[i], b
		poisoned.next++
		poisoned.mu.Unlock()
	}
	if b == nil {
		return nil
	}
	return os.NewSyscallError("munmap", unix.Munmap(b))
}

// mapAnonymous returns zeroed memory that costs only the pages that are touched; unmapOS releases it.
func mapAnonymous(size int64) ([]byte, error) {
	return unix.Mmap(-1, 0, int(size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON|unix.MAP_NORESERVE)
}
