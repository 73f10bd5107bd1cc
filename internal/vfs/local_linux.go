//go:build !sekali_portable

package vfs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"syscall"

	"golang.org/x/sys/unix"
)

// ListenLocal listens on a socket file on the machine's file system, in place of one that a dead process has left. Only
// the user of this process, and root, can connect. Close removes the file.
func ListenLocal(name string) (net.Listener, error) {
	dir, err := os.Open(path.Dir(name))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if err := IgnoreMissing(os.Remove(name)); err != nil {
		return nil, err
	}
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error // the file gets the rights of the socket, at once
		return errors.Join(raw.Control(func(fd uintptr) { err = unix.Fchmod(int(fd), 0o600) }), err)
	}}
	l, err := c.Listen(context.Background(), "unix", shortName(dir, name))
	if err != nil {
		return nil, err
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	return &localListener{l, name}, nil
}

// DialLocal connects to who listens on a socket file.
func DialLocal(ctx context.Context, name string) (net.Conn, error) {
	dir, err := os.Open(path.Dir(name))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return new(net.Dialer).DialContext(ctx, "unix", shortName(dir, name))
}

// shortName names a file by its open directory: the address of a socket has room for 107 bytes only.
func shortName(dir *os.File, name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), path.Base(name))
}
