package vfs

import (
	"strings"

	"golang.org/x/sys/unix"
)

// fullSync returns when the file, and all that fsync has handed to its drive before, is on stable storage. A file
// system without F_FULLFSYNC gives an error: fsync alone stops at the drive's cache, so it is no substitute.
func fullSync(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	return err
}

func (*osFS) Kind(dir string) (string, error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(dir, &st) }); err != nil {
		return "", pathErr("statfs", dir, err)
	}
	switch name := unix.ByteSliceToString(st.Fstypename[:]); {
	case name == "smbfs":
		return "smb", nil
	case strings.Contains(name, "fuse"):
		return "fuse", nil
	default:
		return name, nil
	}
}

func (*osFS) Free(dir string) (total, usable int64, err error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Statfs(dir, &st) }); err != nil {
		return 0, 0, pathErr("statfs", dir, err)
	}
	return int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), nil
}

// lockForeign has nothing to add: on macOS a lock by flock and one by fcntl, which Java takes, exclude each other.
func lockForeign(int, int16) (pid int, err error) { return 0, nil }
