package vfs

import (
	"crypto/rand"
	"os"
)

// Hostname returns the name that the kernel has for this machine.
func Hostname() (string, error) { return os.Hostname() }

// BootID changes with every start of the kernel. Where the kernel does not say, it changes with every call.
func BootID() string {
	if id, err := bootID(); err == nil && id != "" {
		return id
	}
	return rand.Text()
}
