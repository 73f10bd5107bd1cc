package localcluster

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// The call of ext4 and xfs that ends a file system on the spot: EXT4_IOC_SHUTDOWN, XFS_IOC_GOINGDOWN. Without a flush
// of the log whatever was not made durable stays in memory and is gone with the unmount.
const (
	ioctlShutdown = 0x8004587d
	noLogFlush    = 2
)

// CutPower ends the file system that is mounted on dir, which loses all that was not flushed. Whoever has files on it
// must be paused or dead.
func CutPower(dir string) error {
	// The call works on any directory, and would end the file system that holds an ordinary one.
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &own), unix.Stat(dir+"/..", &parent)); err != nil {
		return fmt.Errorf("stat %s: %w", dir, err)
	}
	if own.Dev == parent.Dev {
		return fmt.Errorf("no volume is mounted on %s", dir)
	}

	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), ioctlShutdown, noLogFlush), f.Close()); err != nil {
		return fmt.Errorf("shut down %s: %w", dir, err)
	}
	return nil
}
