package vfs

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

func (*osFS) locate(name string) (Place, error) {
	var st unix.Stat_t
	if err := retry(func() error { return unix.Stat(name, &st) }); err != nil {
		return Place{}, pathErr("stat", name, err)
	}

	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it the device alone must do
	p := Place{Inode: st.Ino, Mount: fmt.Sprintf("%s/%x", bytes.TrimSpace(boot), st.Dev)}

	var x unix.Statx_t // old kernels and some sandboxes lack the call
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_BTIME, &x) == nil && x.Mask&unix.STATX_BTIME != 0 {
		p.Born = x.Btime.Sec*1e9 + int64(x.Btime.Nsec)
	}
	return p, nil
}
