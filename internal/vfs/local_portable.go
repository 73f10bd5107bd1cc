//go:build darwin || (linux && sekali_portable)

package vfs

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketPathMax is the longest path that the address of a socket holds on every supported system.
const socketPathMax = 103

// ListenLocal listens on a socket file, in place of one that a dead process has left. Only the user of this process,
// and root, can connect. Close removes the file.
func ListenLocal(name string) (net.Listener, error) {
	if err := IgnoreMissing(os.Remove(name)); err != nil {
		return nil, err
	}

	syscall.ForkLock.RLock()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, pathErr("socket", name, err)
	}
	socket := os.NewFile(uintptr(fd), name)
	defer func() { _ = socket.Close() }() // the listener has a descriptor of its own

	err = viaShortName(name, func(short string) error { return unix.Bind(fd, &unix.SockaddrUnix{Name: short}) })
	if err != nil {
		return nil, pathErr("bind", name, err)
	}

	var l net.Listener
	if err = os.Chmod(name, 0o600); err == nil { // nobody can connect before listen
		err = unix.Listen(fd, unix.SOMAXCONN)
	}
	if err == nil {
		l, err = net.FileListener(socket)
	}
	if err != nil {
		return nil, errors.Join(pathErr("listen", name, err), os.Remove(name))
	}
	return &localListener{l, name}, nil
}

// DialLocal connects to a socket file.
func DialLocal(ctx context.Context, name string) (conn net.Conn, err error) {
	err = viaShortName(name, func(short string) error {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", short)
		return err
	})
	return conn, err
}

// viaShortName calls use with a path to name that fits the address of a socket: if need be, one through a temporary
// symbolic link to its directory.
func viaShortName(name string, use func(short string) error) error {
	name, err := filepath.Abs(name)
	if err != nil {
		return err
	}
	if len(name) <= socketPathMax {
		return use(name)
	}

	tmp, err := os.MkdirTemp("", "sekali")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }() // at worst a link is left in the temporary directory
	link := filepath.Join(tmp, "d")
	if err := os.Symlink(filepath.Dir(name), link); err != nil {
		return err
	}
	return use(filepath.Join(link, filepath.Base(name)))
}
