//go:build linux || darwin

package vfs

import "os"

func (*osFS) isLink(name string) bool {
	st, err := os.Lstat(name)
	return err == nil && st.Mode()&os.ModeSymlink != 0
}
