package storetest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"slices"
	"testing"

	"sekali/internal/vfs"
)

// Files lists the files below a directory with their content.
func Files(t testing.TB, fs vfs.FS, dir string) map[string][]byte {
	t.Helper()
	all := map[string][]byte{}
	var walk func(dir string)
	walk = func(dir string) {
		names, err := fs.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			full := path.Join(dir, name)
			st, err := fs.Stat(full)
			if err != nil {
				t.Fatal(err)
			}
			if st.IsDir {
				walk(full)
				continue
			}
			b, err := vfs.ReadFile(fs, full)
			if err != nil {
				t.Fatal(err)
			}
			all[full] = b
		}
	}
	walk(dir)
	return all
}

// Sum is a digest of names and contents.
func Sum(all map[string][]byte) [32]byte {
	h := sha256.New()
	names := make([]string, 0, len(all))
	for name := range all {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		fmt.Fprintf(h, "%s %d\n", name, len(all[name]))
		h.Write(all[name])
	}
	return [32]byte(h.Sum(nil))
}

// LaidOut is a new disk with the given files.
func LaidOut(t testing.TB, all map[string][]byte, dirs ...string) *vfs.Mem {
	t.Helper()
	m := vfs.NewMem()
	for _, dir := range dirs {
		if err := m.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, b := range all {
		if err := m.MkdirAll(path.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		f, err := m.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
		if err == nil {
			_, err = f.WriteAt(b, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
	}
	if err := m.SyncAll("/"); err != nil {
		t.Fatal(err)
	}
	return m
}
