//go:build !linux

package vfs

import (
	"net"
	"time"
)

// Traffic reports false: a socket cannot be asked.
func Traffic(net.Conn) (bytes int64, ok bool) { return 0, false }

// HungUp reports false, for the same reason.
func HungUp(net.Conn) (closed bool) { return false }

// SinceData returns 0, for the same reason.
func SinceData(net.Conn) time.Duration { return 0 }
