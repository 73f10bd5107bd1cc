package proc

import (
	"os"
	"syscall"
)

// StartOver executes the program again under the same process id. It returns only if that fails.
func StartOver() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.NewSyscallError("exec", syscall.Exec(self, os.Args, os.Environ()))
}
