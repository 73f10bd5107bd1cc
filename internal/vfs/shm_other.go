//go:build !linux

package vfs

import "errors"

// SharedMemory exists on Linux only.
type SharedMemory struct{}

// OpenSharedMemory fails with errors.ErrUnsupported.
func OpenSharedMemory(_, _ string) (*SharedMemory, error) { return nil, errors.ErrUnsupported }

// Grow fails with errors.ErrUnsupported.
func (*SharedMemory) Grow(int) ([]byte, error) { return nil, errors.ErrUnsupported }

// Close does nothing.
func (*SharedMemory) Close() error { return nil }
