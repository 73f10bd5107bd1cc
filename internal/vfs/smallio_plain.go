//go:build !linux || !(amd64 || arm64) || sekali_portable || race

package vfs

import "io"

// The race detector needs package net to learn that a read follows a write.
func smallIO(c io.ReadWriter) io.ReadWriter { return c }
