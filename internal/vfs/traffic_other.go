//go:build !linux

package vfs

import "net"

// Traffic reports false: a socket cannot be asked.
func Traffic(net.Conn) (bytes int64, ok bool) { return 0, false }

// HungUp reports false, for the same reason.
func HungUp(net.Conn) (closed bool) { return false }
