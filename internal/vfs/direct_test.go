package vfs

import (
	"bytes"
	"errors"
	"os"
	"path"
	"testing"
)

// A deleted topic's name may pass to a new one while a write for the old one is on its way.
func TestDirectWriteReachesOnlyItsOwnFile(t *testing.T) {
	fs, dir := OS(), t.TempDir()
	name := path.Join(dir, "log")
	f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	must(t, err)
	defer func() { must(t, f.Close()) }()
	if !TakesDirect(f) {
		t.Skip("the file system takes no direct writes")
	}

	block := Aligned(DirectAlign)
	copy(block, "direct")
	must(t, WriteDirect(f, [][]byte{block}, 0))
	got, err := ReadFile(fs, name)
	if err != nil || !bytes.Equal(got, block) {
		t.Fatalf("the file has %.10q: %v", got, err)
	}

	must(t, WriteFileAtomic(fs, dir, "log", []byte("other")))
	if err := WriteDirect(f, [][]byte{block}, 0); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("the write returned %v", err)
	}
	got, err = ReadFile(fs, name)
	if err != nil || string(got) != "other" {
		t.Errorf("the other file has %.10q: %v", got, err)
	}
}
