package blob

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"sekali/internal/vfs"
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDir(t *testing.T) {
	ctx, d := t.Context(), NewDir(vfs.OS(), t.TempDir()+"/new")
	listed := func(prefix string, want ...Object) {
		t.Helper()
		if got, err := d.List(ctx, prefix); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q lists %v, %v", prefix, got, err)
		}
	}
	listed("")
	for _, name := range []string{"a/b/c", "a-b", ".topic-0/x"} {
		ok(t, PutBytes(ctx, d, name, []byte("12345")))
	}
	if err := d.Put(ctx, "a/short", strings.NewReader("1"), 2); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a short body: %v", err)
	}
	listed("a", Object{"a-b", 5}, Object{"a/b/c", 5})
	if b, err := d.Get(ctx, "a/b/c", 1, 3); string(b) != "234" {
		t.Errorf("%q, %v", b, err)
	}
	if _, err := d.Get(ctx, "a/b/c", 1, 5); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("past the end: %v", err)
	}
	ok(t, errors.Join(d.Delete(ctx, "a/b/c"), d.Delete(ctx, "a/b/c")))
	if _, err := GetAll(ctx, d, "a/b/c"); !errors.Is(err, ErrNotFound) {
		t.Errorf("deleted: %v", err)
	}
	listed("", Object{".topic-0/x", 5}, Object{"a-b", 5})
	for _, name := range []string{"", ".", "../x", "/x", "a//b", partialDir + "/x"} {
		if PutBytes(ctx, d, name, nil) == nil {
			t.Errorf("%q was taken", name)
		}
	}
}

func TestPowerCutLeavesAllOrNothing(t *testing.T) {
	content := strings.Repeat("x", 20_000)
	for step, ended := 1, false; !ended; step++ {
		disk, left := vfs.NewMem(), step
		var after *vfs.Mem
		fs := vfs.Inject(disk)
		for _, op := range []string{"rename", "mkdirall", "syncdir", "writeat", "datasync"} {
			fs.Add(vfs.Rule{Op: op, Do: func() {
				if left--; left == 0 {
					after = disk.Crash(vfs.CrashPlan{Seed: uint64(step), KeepUnsynced: 50})
				}
			}})
		}
		putErr := PutBytes(t.Context(), NewDir(fs, "/x/bucket"), "a/b/c", []byte(content))
		if ended = after == nil; ended {
			after = disk.Crash(vfs.CrashPlan{})
		}
		b, err := GetAll(t.Context(), NewDir(after, "/x/bucket"), "a/b/c")
		if string(b) != content && (putErr == nil || !errors.Is(err, ErrNotFound)) {
			t.Fatalf("step %d: Put gave %v, Get %d bytes and %v", step, putErr, len(b), err)
		}
	}
}
