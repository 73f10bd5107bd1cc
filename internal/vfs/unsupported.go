//go:build !linux && !darwin

package vfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
)

// Storage needs a mapping that is larger than its file, renames of open files and flushes of directories. Rather than
// promise a durability that nobody has established on this system, every operation on its files fails.
var errSystem = fmt.Errorf("%w: sekali stores data on Linux and macOS only, not on %s; "+
	"run the broker in a Linux container or virtual machine", errors.ErrUnsupported, runtime.GOOS)

type noFS struct{}

// OS is a file system whose operations all fail with errors.ErrUnsupported.
func OS() FS { return noFS{} }

func (noFS) OpenFile(string, int, os.FileMode) (File, error) { return nil, errSystem }
func (noFS) Rename(string, string) error                     { return errSystem }
func (noFS) Remove(string) error                             { return errSystem }
func (noFS) MkdirAll(string, os.FileMode) error              { return errSystem }
func (noFS) Chmod(string, os.FileMode) error                 { return errSystem }
func (noFS) ReadDir(string) ([]string, error)                { return nil, errSystem }
func (noFS) Stat(string) (Info, error)                       { return Info{}, errSystem }
func (noFS) SyncDir(string) error                            { return errSystem }
func (noFS) SyncAll(string) error                            { return errSystem }
func (noFS) Kind(string) (string, error)                     { return "", errSystem }
func (noFS) Free(string) (int64, int64, error)               { return 0, 0, errSystem }
func (noFS) LockFile(string) (io.Closer, error)              { return nil, errSystem }

// LockShared fails with errors.ErrUnsupported.
func LockShared(string) (io.Closer, error) { return nil, errSystem }

// Lost is false: the only locks here are those of a Mem, which are never lost.
func Lost(io.Closer) bool { return false }

// Fenced is OS.
func Fenced() FS { return noFS{} }

// FencedOff is false.
func FencedOff(FS) bool { return false }

// ListenTCP listens on an address.
func ListenTCP(ctx context.Context, addr string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", addr)
}

// ListenLocal fails with errors.ErrUnsupported.
func ListenLocal(string) (net.Listener, error) { return nil, errSystem }

// DialLocal fails with errors.ErrUnsupported.
func DialLocal(context.Context, string) (net.Conn, error) { return nil, errSystem }

// BackedUp is true: a socket that cannot be asked counts as backed up.
func BackedUp(net.Conn) bool { return true }

// Broken is false: a socket cannot be asked.
func Broken(net.Conn) bool { return false }

// Large mappings of a Mem are in the Go heap here, and the collector frees them.
func mapAnonymous(size int64) ([]byte, error) { return make([]byte, size), nil }
func unmapOS([]byte) error                    { return nil }
