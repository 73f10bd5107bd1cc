package space

import (
	"slices"
	"strings"
	"syscall"
)

// Shortage reports whether err comes from a lack of disk space or of file descriptors, and so is no sign of damage.
func Shortage(err error) bool {
	return DiskFull(err) || mentions(err, syscall.EMFILE, syscall.ENFILE)
}

// DiskFull reports whether err comes from a full disk or an exhausted quota.
func DiskFull(err error) bool { return mentions(err, syscall.ENOSPC, syscall.EDQUOT) }

// mentions goes by the text, since etcd and bbolt pass many causes on as text alone.
func mentions(err error, causes ...error) bool {
	return err != nil &&
		slices.ContainsFunc(causes, func(c error) bool { return strings.Contains(err.Error(), c.Error()) })
}
