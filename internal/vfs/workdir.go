package vfs

import (
	"os"
	"path"
	"strings"
	"syscall"
)

// WorkDir is the working directory of some moment. The zero value leaves relative names as they are.
type WorkDir string

// CurrentWorkDir returns the working directory. It fails if the process cannot reach that by its absolute path.
func CurrentWorkDir() (WorkDir, error) {
	// os.Getwd may answer with a path through a symbolic link, which has another parent and can be redirected.
	dir, err := syscall.Getwd()
	if err != nil {
		return "", os.NewSyscallError("getwd", err)
	}

	if _, err := os.Stat(dir); err != nil {
		return "", err
	}
	return WorkDir(dir), nil
}

// Resolve returns the absolute path of what a name means in this directory. An empty name stays empty.
func (w WorkDir) Resolve(name string) string {
	if w == "" || name == "" || path.IsAbs(name) {
		return name
	}

	// Behind a symbolic link, only the kernel knows where ".." leads.
	if strings.Contains(strings.TrimLeft(name, "./"), "..") {
		return string(w) + "/" + name
	}
	return path.Join(string(w), name)
}
