//go:build unix

package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// StandardOutput is the Path of a LineFile that writes to the process's standard output.
const StandardOutput = "-"

// LineFile appends lines to a file that another program may rename, remove or truncate, or to a pipe. It belongs to
// one goroutine, and each of its calls may block for as long as the destination does.
type LineFile struct {
	Path string

	file   *os.File // nil until Open has succeeded
	opened os.FileInfo
	torn   bool // the destination ends inside a line
}

// Open makes later lines go to the file that has the path now, and creates it if need be. A named pipe without a reader
// fails with ENXIO.
func (f *LineFile) Open() error {
	if f.file != nil {
		if f.Path == StandardOutput {
			return nil
		}
		if now, err := os.Stat(f.Path); err == nil && os.SameFile(now, f.opened) {
			return nil
		}
		if err := f.Close(); err != nil {
			return err
		}
	}

	file, err := f.open()
	if err != nil {
		return err
	}
	f.opened, err = file.Stat()
	if err != nil {
		_ = file.Close() // nothing was written
		return err
	}

	f.file = file
	f.torn = f.regular() && endsInsideLine(f.Path, f.opened.Size())
	return nil
}

func (f *LineFile) open() (*os.File, error) {
	if f.Path != StandardOutput {
		return os.OpenFile(f.Path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|unix.O_NONBLOCK, 0o640)
	}
	// Go ends a program that writes to a broken pipe through descriptor 1, but not through a copy of it.
	fd, err := unix.FcntlInt(1, unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, os.NewSyscallError("duplicate standard output", err)
	}
	return os.NewFile(uintptr(fd), "standard output"), nil
}

func (f *LineFile) regular() bool {
	return f.file != nil && f.Path != StandardOutput && f.opened.Mode().IsRegular()
}

func endsInsideLine(path string, size int64) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // only read
	var last [1]byte
	_, err = file.ReadAt(last[:], size-1)
	return err == nil && last[0] != '\n'
}

// WriteLine appends a line, which includes its line feed, after a successful Open. After an error the whole line may be
// written again: its fragment is removed, or else gets a line of its own.
func (f *LineFile) WriteLine(line []byte) error {
	if f.torn {
		if _, err := f.file.WriteString("\n"); err != nil {
			return err
		}
	}
	n, err := f.file.Write(line)
	f.torn = err != nil && n > 0 && !f.removeLast(int64(n))
	return err
}

func (f *LineFile) removeLast(bytes int64) bool {
	now, err := f.file.Stat()
	return err == nil && f.regular() && f.file.Truncate(now.Size()-bytes) == nil
}

// Sync flushes the lines of a regular file to its disk.
func (f *LineFile) Sync() error {
	if !f.regular() {
		return nil
	}
	return f.file.Sync()
}

// Close flushes and closes the file, if one is open.
func (f *LineFile) Close() error {
	if f.file == nil {
		return nil
	}
	err := f.Sync()
	if closeErr := f.file.Close(); err == nil {
		err = closeErr
	}
	f.file = nil
	return err
}
