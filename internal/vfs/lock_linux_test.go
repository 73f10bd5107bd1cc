package vfs

import (
	"errors"
	"io"
	"net"
	"os"
	"path"
	"testing"

	"golang.org/x/sys/unix"
)

// share keeps a copy of a descriptor until the test ends, as a child process does from its fork to its exec.
func share(t *testing.T, fd int) {
	t.Helper()
	copied, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	wantErr(t, err, nil)
	t.Cleanup(func() { wantErr(t, unix.Close(copied), nil) })
}

func TestCloseUnlocksASharedDescriptor(t *testing.T) {
	name := path.Join(t.TempDir(), ".lock")
	for _, take := range []func(string) (io.Closer, error){OS().LockFile, LockShared, OS().LockFile} {
		lock, err := take(name)
		wantErr(t, err, nil)
		share(t, lock.(*osLock).file.fd)
		wantErr(t, lock.Close(), nil)
	}
}

func TestCloseFreesThePortOfASharedSocket(t *testing.T) {
	ln, err := ListenTCP(t.Context(), "127.0.0.1:0")
	wantErr(t, err, nil)
	raw, err := ln.(*tcpListener).SyscallConn()
	wantErr(t, err, nil)
	wantErr(t, raw.Control(func(fd uintptr) { share(t, int(fd)) }), nil)

	accepted := make(chan error)
	go func() {
		_, err := ln.Accept()
		accepted <- err
	}()
	wantErr(t, ln.Close(), nil)
	wantErr(t, <-accepted, net.ErrClosed)

	again, err := ListenTCP(t.Context(), ln.Addr().String())
	wantErr(t, err, nil)
	wantErr(t, again.Close(), nil)
}

func TestAFenceStopsEveryChangeForGood(t *testing.T) {
	fsys, dir := Fenced(), t.TempDir()
	lockName, name := path.Join(dir, ".lock"), path.Join(dir, "file")
	lock, err := fsys.LockFile(lockName)
	wantErr(t, err, nil)
	file, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	wantErr(t, err, nil)

	wantErr(t, os.Rename(lockName, lockName+".moved"), nil)
	wantErr(t, fsys.Remove(name), ErrFenced)
	wantErr(t, os.Rename(lockName+".moved", lockName), nil)

	_, opening := fsys.OpenFile(name, os.O_RDONLY, 0)
	_, writing := file.WriteAt([]byte("a"), 0)
	_, writingPieces := file.WritevAt([][]byte{[]byte("a"), []byte("b")}, 0)
	for _, err := range []error{
		opening, writing, writingPieces, file.Truncate(1), file.Datasync(), fsys.Rename(name, name+"2"),
		fsys.MkdirAll(name+"2", 0o700), fsys.Chmod(name, 0o400), fsys.SyncDir(dir), fsys.SyncAll(dir),
	} {
		wantErr(t, err, ErrFenced)
	}

	if !FencedOff(fsys) || !Lost(lock) {
		t.Error("the lock counts as held again")
	}
	wantErr(t, errors.Join(file.Close(), lock.Close()), nil)
}
