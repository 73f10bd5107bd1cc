package vfs

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

func openMemory(t *testing.T, dir string) (*SharedMemory, []byte) {
	t.Helper()
	m, err := OpenSharedMemory(dir, "id")
	must(t, err)
	b, err := m.Grow(5000)
	if err != nil || len(b) != 5000 {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	return m, b
}

func TestSharedMemoryOutlivesItsUser(t *testing.T) {
	dir := t.TempDir()
	for i, want := range []byte{0, 7} {
		m, b := openMemory(t, dir)
		if b[4999] != want {
			t.Errorf("opening %d finds %d, want %d", i, b[4999], want)
		}
		if _, err := OpenSharedMemory(dir, "id"); err == nil {
			t.Error("it is open twice")
		}
		b[4999] = 7
		must(t, m.Close())
	}
}

func TestSharedMemoryIsPrivateAndEndsWithItsDirectory(t *testing.T) {
	dir := t.TempDir()
	m, _ := openMemory(t, dir)
	name := m.f.Name()
	must(t, errors.Join(m.Close(), os.Chmod(name, 0o666)))
	if _, err := OpenSharedMemory(dir, "id"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a file that others may write: %v", err)
	}
	must(t, errors.Join(os.Chmod(name, 0o600), os.Remove(dir)))
	for range 10_000 { // another process may hold the lock in order to remove it
		removeOrphanedMemory()
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			return
		}
	}
	t.Error("the orphan stays")
}
