//go:build !unix

package vfs

import (
	"fmt"
	"runtime"
	"syscall"
)

// StandardOutput is the Path of a LineFile that writes to the process's standard output.
const StandardOutput = "-"

// LineFile cannot be opened on this system, which has no data directories either.
type LineFile struct {
	Path string
}

// Open fails with EINVAL, so that callers do not try again.
func (f *LineFile) Open() error {
	return fmt.Errorf("%s: files are not supported on %s: %w", f.Path, runtime.GOOS, syscall.EINVAL)
}

// WriteLine fails as Open does.
func (f *LineFile) WriteLine([]byte) error { return f.Open() }

// Sync has nothing to flush.
func (*LineFile) Sync() error { return nil }

// Close has nothing to close.
func (*LineFile) Close() error { return nil }
