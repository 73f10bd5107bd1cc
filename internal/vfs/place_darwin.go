package vfs

import (
	"fmt"

	"golang.org/x/sys/unix"
)

func (*osFS) locate(name string) (Place, error) {
	var st unix.Stat_t
	if err := retry(func() error { return unix.Stat(name, &st) }); err != nil {
		return Place{}, pathErr("stat", name, err)
	}
	boot, _ := unix.Sysctl("kern.bootsessionuuid") // without it the device alone must do
	return Place{Inode: st.Ino, Born: st.Btim.Nano(), Mount: fmt.Sprintf("%s/%x", boot, st.Dev)}, nil
}
