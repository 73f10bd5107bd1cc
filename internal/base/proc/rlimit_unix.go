//go:build linux || darwin

package proc

import "syscall"

func openFilesLimit() (uint64, error) { return softLimit(syscall.RLIMIT_NOFILE) }
func addressLimit() (uint64, error)   { return softLimit(syscall.RLIMIT_AS) }
func dataLimit() (uint64, error)      { return softLimit(syscall.RLIMIT_DATA) }

func softLimit(resource int) (uint64, error) {
	var lim syscall.Rlimit
	err := syscall.Getrlimit(resource, &lim)
	return lim.Cur, err
}
