package suite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"sekali/internal/vfs"
)

// WrittenToDevice is the bytes that Linux has written to the block device that holds the brokers' files.
func (b *Brokers) WrittenToDevice() (int64, error) {
	const sectorsWritten, sectorBytes = 6, 512
	var st unix.Stat_t
	if err := unix.Stat(b.Home, &st); err != nil {
		return 0, fmt.Errorf("stat %s: %w", b.Home, err)
	}
	device := uint64(st.Dev)
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	fields := strings.Fields(string(stat))
	if len(fields) <= sectorsWritten {
		return 0, errors.Join(fmt.Errorf("%s is on no block device of Linux; choose another -dir", b.Home), err)
	}
	sectors, err := strconv.ParseInt(fields[sectorsWritten], 10, 64)
	return sectors * sectorBytes, err
}

// ProbeFlushes overwrites and flushes one block in dir a hundred times a second. The function that it returns ends
// that, and returns the slowest flush: a stall that shows there is the device's.
func ProbeFlushes(dir string) func() (time.Duration, error) {
	var slowest time.Duration
	stop, failed := make(chan struct{}), make(chan error)
	go func() {
		f, err := vfs.OS().OpenFile(filepath.Join(dir, "probe"), os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			failed <- err
			return
		}
		for block := make([]byte, 4096); ; {
			began := time.Now()
			_, writeErr := f.WriteAt(block, 0)
			err = errors.Join(err, writeErr, f.Datasync())
			slowest = max(slowest, time.Since(began))
			select {
			case <-stop:
				failed <- errors.Join(err, f.Close())
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	return func() (time.Duration, error) {
		close(stop)
		err := <-failed
		return slowest, err
	}
}
