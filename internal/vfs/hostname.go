package vfs

import "os"

// Hostname returns the name that the kernel has for this machine.
func Hostname() (string, error) { return os.Hostname() }
