//go:build linux || darwin

package vfs

import (
	"errors"
	"net"
	"os"
)

type localListener struct {
	net.Listener
	name string
}

// Close stops listening and removes the file.
func (l *localListener) Close() error {
	return errors.Join(l.Listener.Close(), IgnoreMissing(os.Remove(l.name)))
}
