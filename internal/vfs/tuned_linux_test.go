//go:build !sekali_portable

package vfs

import (
	"bytes"
	"os"
	"path"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOSUncache(t *testing.T) {
	f := create(t, OS(), path.Join(t.TempDir(), "f"))
	want := pattern(100_000, 3)
	_, err := f.WriteAt(want, 0)
	must(t, err)
	must(t, f.Datasync())
	m, err := f.Map(100_000)
	must(t, err)
	if m.Bytes()[50_000] != want[50_000] {
		t.Fatal("mapping differs")
	}
	wantErr(t, f.Uncache(0, 0), ErrCached) // mapped and touched pages stay
	must(t, m.Unmap())
	must(t, f.Uncache(0, 0))
	if cached, err := anyCached(f.(*osFile).fd, 0, 100_000); cached || err != nil {
		t.Fatalf("cached %v, %v", cached, err)
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("content differs after Uncache (%v)", err)
	}
	must(t, f.Uncache(200_000, 0))
	must(t, f.Uncache(4097, 1))
	wantErr(t, f.Uncache(-1, 1), syscall.EINVAL)
}

func TestOSAllocateKeepsTheLength(t *testing.T) {
	f := create(t, OS(), path.Join(t.TempDir(), "f"))
	blocks := func() int64 {
		var st unix.Stat_t
		must(t, unix.Fstat(f.(*osFile).fd, &st))
		return st.Blocks * 512
	}
	must(t, f.Allocate(1<<20))
	if n, err := f.Size(); n != 0 || err != nil || blocks() < 1<<20 {
		t.Fatalf("size %d, %v, %d bytes reserved", n, err, blocks())
	}
	_, err := f.WriteAt([]byte("x"), 9)
	must(t, err)
	must(t, f.Truncate(10))
	if n, _ := f.Size(); n != 10 || blocks() >= 1<<20 {
		t.Fatalf("size %d, %d bytes still reserved", n, blocks())
	}
	must(t, f.Allocate(0))
	must(t, f.StartWriteback(0, 10))
	must(t, f.StartWriteback(0, 0))
	wantErr(t, f.Truncate(-1), syscall.EINVAL)
	wantErr(t, f.Allocate(-1), syscall.EINVAL)
}

// Files in /proc stand for those of ext3, which calls itself ext4 and reserves nothing.
func TestReservedNeedsARealReservation(t *testing.T) {
	ext4 := NewMem()
	ext4.SetKind("ext4")
	for name, want := range map[string]bool{path.Join(t.TempDir(), "f"): true, "/proc/self/comm": false} {
		for _, fs := range []FS{OS(), Inject(OS())} {
			f, err := fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
			must(t, err)
			if must(t, f.Allocate(1<<20)); Reserved(ext4, "/", f) != want {
				t.Errorf("%s in a %T: want %v", name, fs, want)
			}
			must(t, f.Close())
		}
	}
}

// The last page of a file is dropped although the file ends inside it, whatever the size of a page.
func TestOSPartialPages(t *testing.T) {
	page := os.Getpagesize()
	f := create(t, OS(), path.Join(t.TempDir(), "f"))
	size := 3*page + 100
	put(t, f, pattern(size, 1), 0)
	must(t, f.Datasync())
	m, err := f.Map(int64(size))
	must(t, err)
	defer func() { must(t, m.Unmap()) }()
	if !m.Resident(int64(page+10), int64(2*page)) || !m.Resident(5, 0) {
		t.Fatal("pages just written must be resident")
	}
	must(t, f.Uncache(1, 0))
	if m.Resident(int64(size-1), 1) || m.Resident(0, 1) {
		t.Fatal("a page that the range covers in part is still cached")
	}
}

func TestOSSyncAllFollowsTheName(t *testing.T) {
	o, dir := OS(), t.TempDir()
	must(t, o.MkdirAll(path.Join(dir, "a/b/c"), 0o755))
	for range 2 { // another directory of the same name is another file system, perhaps
		must(t, o.SyncAll(path.Join(dir, "a/b/c")))
		must(t, o.SyncAll(path.Join(dir, "a/b/c")))
		if !sameFile(o.(*osFS).all.fd, path.Join(dir, "a/b/c")) {
			t.Fatal("SyncAll asked a directory that is gone")
		}
		must(t, o.Rename(path.Join(dir, "a/b/c"), path.Join(dir, "a/b/d")))
		must(t, o.MkdirAll(path.Join(dir, "a/b/c"), 0o755))
		must(t, o.Remove(path.Join(dir, "a/b/d")))
	}
}

func TestSyncfsReportsErrors(t *testing.T) {
	for release, want := range map[string]bool{
		"3.10.0-1160.el7.x86_64": false, "4.19.0": false, "5.4.0-150-generic": false, "5.7.19": false, "": false,
		"5.10.0-21-arm64": false, "5.16.20": false, "5.17.0": true, "5.17-rc1": true, "6.1.21-v8+": true, "10.0": true,
	} {
		if got := syncfsReportsErrors(release); got != want {
			t.Errorf("%q: %v, want %v", release, got, want)
		}
	}
}

// On an old kernel SyncAll also flushes each file, and so reports the one that cannot be flushed.
func TestOSSyncAllOnAnOldKernel(t *testing.T) {
	defer func(was func() string) { kernelRelease = was }(kernelRelease)
	dir := t.TempDir()
	must(t, os.Symlink("/proc/self/stat", path.Join(dir, "unflushable")))
	kernelRelease = func() string { return "5.17.0" }
	must(t, OS().SyncAll(dir))
	kernelRelease = func() string { return "5.4.0" }
	wantErr(t, OS().SyncAll(dir), syscall.EINVAL)
}
