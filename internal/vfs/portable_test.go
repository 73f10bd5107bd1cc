//go:build darwin || (linux && sekali_portable)

package vfs

import (
	"errors"
	"io/fs"
	"path"
	"syscall"
	"testing"
)

// A failed flush reaches every File that was open, once, and no File of another name or opened later (I15).
func TestPortableFlushFailureReachesTheOwner(t *testing.T) {
	dir := t.TempDir()
	name := path.Join(dir, "f")
	owner, walk, other := create(t, OS(), name), create(t, OS(), name), create(t, OS(), path.Join(dir, "other"))
	wantErr(t, walk.(*osFile).flush(func(int) error { return syscall.EIO }), syscall.EIO)
	must(t, walk.Datasync())
	must(t, other.Datasync())
	must(t, create(t, OS(), name).Datasync())
	wantErr(t, owner.Datasync(), syscall.EIO)
	must(t, owner.Datasync())
}

func TestPortableUncacheAdmitsThatPagesStay(t *testing.T) {
	f := create(t, OS(), path.Join(t.TempDir(), "f"))
	must(t, f.Uncache(0, 0))
	put(t, f, pattern(100, 1), 0)
	must(t, f.Datasync())
	wantErr(t, f.Uncache(50, 0), ErrCached)
	wantErr(t, f.Uncache(0, 0), errors.ErrUnsupported)
	must(t, f.Uncache(pageSize, 0))
	wantErr(t, f.Uncache(-1, 0), syscall.EINVAL)
	must(t, f.Close())
	wantErr(t, f.Uncache(0, 0), fs.ErrClosed)
	if !SyncAllWalks(OS()) || SyncAllWalks(NewMem()) {
		t.Error("SyncAll walks in the portable implementation, and not in a Mem")
	}
}
