package vfs

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	shmPrefix = "/dev/shm/sekali-"
	shmHeader = 4096 // the path of the directory that the memory belongs to
	shmMax    = 64 << 20
)

// SharedMemory keeps its bytes from one process to the next, until the machine or the container stops.
type SharedMemory struct {
	f      *os.File
	mapped []byte // of shmMax bytes
	size   int    // of the file
}

// OpenSharedMemory opens or creates the memory of a directory with this id, for one process at a time. It also removes
// the memory of directories that are gone.
func OpenSharedMemory(dir, id string) (*SharedMemory, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	removeOrphanedMemory()

	sum := sha256.Sum256([]byte(id + dir))
	f, size, err := lockMemory(fmt.Sprintf("%s%d-%x", shmPrefix, os.Geteuid(), sum[:12]), os.O_CREATE)
	if err != nil {
		return nil, err
	}

	m, header := &SharedMemory{f: f, size: max(size, shmHeader)}, make([]byte, shmHeader)
	copy(header, dir)
	if _, err = f.WriteAt(header, 0); err == nil {
		m.mapped, err = unix.Mmap(int(f.Fd()), 0, shmMax, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()), f.Close())
	}
	return m, nil
}

// lockMemory opens only a private file of this user, since anybody may create files beside it.
func lockMemory(name string, flag int) (*os.File, int, error) {
	f, err := os.OpenFile(name, flag|os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, 0, err
	}

	var st unix.Stat_t
	err = errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.Fstat(int(f.Fd()), &st))
	if err == nil && (st.Mode != unix.S_IFREG|0o600 || int(st.Uid) != os.Geteuid() || st.Nlink != 1 || st.Size > shmMax) {
		err = fs.ErrPermission
	}
	if err != nil {
		return nil, 0, errors.Join(pathErr("lock", name, err), f.Close())
	}
	return f, int(st.Size), nil
}

// removeOrphanedMemory ignores errors, since the next start tries again.
func removeOrphanedMemory() {
	names, _ := filepath.Glob(fmt.Sprintf("%s%d-*", shmPrefix, os.Geteuid()))
	for _, name := range names {
		if !orphaned(name) { // before the lock, which would keep out an owner that is starting
			continue
		}
		if f, _, err := lockMemory(name, 0); err == nil {
			_, _ = os.Remove(name), f.Close()
		}
	}
}

func orphaned(name string) bool {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}

	header := make([]byte, shmHeader)
	_, err = f.ReadAt(header, 0)
	if errors.Join(err, f.Close()) != nil || header[0] != '/' {
		return false
	}
	_, err = os.Stat(string(bytes.TrimRight(header, "\x00")))
	return errors.Is(err, fs.ErrNotExist)
}

// Grow returns all bytes, at least size. They stay valid until Close.
func (m *SharedMemory) Grow(size int) ([]byte, error) {
	size += shmHeader
	if size > shmMax {
		return nil, pathErr("grow", m.f.Name(), unix.EFBIG)
	}

	if size > m.size { // written, because a store into a hole is SIGBUS when the file system is full
		if _, err := m.f.WriteAt(make([]byte, size-m.size), int64(m.size)); err != nil {
			return nil, err
		}
		m.size = size
	}
	return m.mapped[shmHeader:m.size], nil
}

// Close ends the use of the memory, and keeps its bytes.
func (m *SharedMemory) Close() error {
	// A child process shares the lock until its exec, so closing alone would not end it.
	return errors.Join(unix.Munmap(m.mapped), unix.Flock(int(m.f.Fd()), unix.LOCK_UN), m.f.Close())
}
