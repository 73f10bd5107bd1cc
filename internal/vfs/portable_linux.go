//go:build sekali_portable

package vfs

import "golang.org/x/sys/unix"

// fullSync returns when the file is on stable storage. On Linux fsync empties the drive's cache too.
func fullSync(fd int) error { return unix.Fsync(fd) }
