package backup

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/vfs"
)

// TestTargetOfItsOwner: hashed passwords are closed to others, also in a directory that was there.
func TestTargetOfItsOwner(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	to, err := newTarget(vfs.OS(), dir, 0, nobody)
	if err != nil {
		t.Fatal(err)
	}
	defer to.abandon()
	if _, err := to.put("t-0/file", strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{".": 0o700, "t-0": 0o700, "t-0/file": 0o600} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s: mode %o, want %o", name, got, want)
		}
	}
}

// TestTargetThatStaysOpen: nothing is written where others could read it, and the refusal says what helps.
func TestTargetThatStaysOpen(t *testing.T) {
	fs := vfs.Inject(vfs.NewMem(), vfs.Rule{Op: "chmod", Err: syscall.EPERM})
	if _, err := newTarget(fs, "/new", 0, nobody); err != nil {
		t.Errorf("a new directory: %v", err)
	}
	if err := fs.MkdirAll("/volume", 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := newTarget(fs, "/volume", 0, nobody); err == nil || !strings.Contains(err.Error(), "new directory") {
		t.Errorf("a directory of another: %v", err)
	}
	if err := Vacant(fs, "/volume"); err != nil {
		t.Error(err)
	}
}
