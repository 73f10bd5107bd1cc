package campaign

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

var zeros [64 << 10]byte

func allZero(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }

// CopyTree copies a file or a directory. Zeros become holes: most of a node's bytes are space that it set aside.
func CopyTree(to, from string) error {
	buf := make([]byte, len(zeros))
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.MkdirAll(to+path[len(from):], 0o700)
		case !d.Type().IsRegular():
			return nil
		}
		return copyFile(to+path[len(from):], path, buf)
	})
}

func copyFile(to, from string, buf []byte) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	for size := int64(0); ; {
		n, err := in.Read(buf)
		if errors.Is(err, io.EOF) {
			return out.Truncate(size)
		}
		if err == nil && !allZero(buf[:n]) {
			_, err = out.WriteAt(buf[:n], size)
		}
		if size += int64(n); err != nil {
			return err
		}
	}
}
