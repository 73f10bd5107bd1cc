package vfs

import (
	"errors"
	"io"
	"os"
	"path"
	"testing"

	"golang.org/x/sys/unix"
)

// TestOSLockOfJava: Apache Kafka locks its data directory by fcntl, which flock does not see. Both would write the same
// logs.
func TestOSLockOfJava(t *testing.T) {
	o, name := OS(), path.Join(t.TempDir(), ".lock")
	theirs, err := os.Create(name)
	must(t, err)
	defer func() { must(t, theirs.Close()) }()
	must(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	for what, lock := range map[string]func(string) (io.Closer, error){"own": o.LockFile, "shared": LockShared} {
		_, err := lock(name)
		var le *LockedError
		if !errors.As(err, &le) || le.PID != os.Getpid() {
			t.Fatalf("%s lock of a file that a program in Java has: %v", what, err)
		}
		// Any descriptor of a process that is closed ends its locks of this kind.
		must(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	}
	must(t, unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}))
	l, err := o.LockFile(name)
	must(t, err)
	if err := unix.FcntlFlock(theirs.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err == nil {
		t.Fatal("a program in Java can lock what is locked here")
	}
	must(t, l.Close())
	a, err := LockShared(name)
	must(t, err)
	b, err := LockShared(name)
	must(t, err)
	_, err = o.LockFile(name)
	wantErr(t, err, ErrLocked)
	must(t, errors.Join(a.Close(), b.Close()))
}

func TestKindNames(t *testing.T) {
	for magic, want := range map[int64]string{
		0xef53: "ext4", 0x58465342: "xfs", 0x9123683e: "btrfs", 0x794c7630: "overlay", 0x01021994: "tmpfs",
		0x6969: "nfs", 0x65735546: "fuse", 0x2fc12fc1: "zfs", 0xff534d42: "smb", 0x1234: "0x1234",
		int64(int32(-0x6edc97c2)): "btrfs", // statfs gives the word signed on some machines
	} {
		if got := kindName(magic); got != want {
			t.Errorf("%#x is %q, want %q", magic, got, want)
		}
	}
}
