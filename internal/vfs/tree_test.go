package vfs

import (
	"io/fs"
	"os"
	"path"
	"testing"

	"golang.org/x/sys/unix"
)

// The walk ends, without an error, in a tree with a pipe, a dangling link and a link to an ancestor.
func TestFlushTree(t *testing.T) {
	dir, linked := t.TempDir(), t.TempDir()
	must(t, os.MkdirAll(path.Join(dir, "a/b"), 0o755))
	put(t, create(t, OS(), path.Join(dir, "a/b/f")), pattern(10, 1), 0)
	must(t, unix.Mkfifo(path.Join(dir, "pipe"), 0o600))
	must(t, os.Symlink("none", path.Join(dir, "dangling")))
	must(t, os.Symlink(dir, path.Join(dir, "a/up")))
	must(t, os.Symlink(linked, path.Join(dir, "linked")))
	seen := map[fileID]bool{}
	must(t, flushBelow(dir, seen))
	if len(seen) != 4 {
		t.Errorf("%d directories flushed, want 4", len(seen))
	}
	wantErr(t, flushTree(path.Join(dir, "none")), fs.ErrNotExist)
}

func TestRemoveAllStopsAtLinks(t *testing.T) {
	foreign := t.TempDir()
	must(t, os.WriteFile(path.Join(foreign, "kept"), nil, 0o600))
	for _, name := range []string{"a", "a/b/link", "a/b/link/", "a/b/dangling"} {
		dir := t.TempDir()
		must(t, os.MkdirAll(path.Join(dir, "a/b"), 0o755))
		must(t, os.Symlink(foreign, path.Join(dir, "a/b/link")))
		must(t, os.Symlink("none", path.Join(dir, "a/b/dangling")))
		must(t, RemoveAll(OS(), dir+"/"+name))
		_, err := os.Lstat(path.Join(dir, name))
		wantErr(t, err, fs.ErrNotExist)
		_, err = os.Stat(path.Join(foreign, "kept"))
		must(t, err)
	}
}
