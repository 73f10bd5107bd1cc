//go:build linux

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"sekali/internal/localcluster"
)

// volume is a file system in an image file. It belongs to one goroutine.
type volume struct {
	kind    string // ext4 or xfs
	image   string
	at      string // where it is mounted
	mounted bool
}

// newVolume makes and mounts a file system in a folder of its own. The caller closes it, also after an error.
func newVolume(kind, folder string, imageBytes int64) (*volume, error) {
	v := &volume{kind: kind, image: filepath.Join(folder, "image"), at: filepath.Join(folder, "disk")}
	if err := os.Mkdir(v.at, 0o755); err != nil {
		return v, err
	}
	f, err := os.Create(v.image)
	if err != nil {
		return v, err
	}
	if err := errors.Join(f.Truncate(imageBytes), f.Close()); err != nil {
		return v, err
	}
	if err := command("mkfs."+kind, "-q", v.image); err != nil {
		return v, err
	}
	return v, v.mount()
}

func command(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// mount leaves the loop device to mount, which has it go by itself with the unmount.
func (v *volume) mount() error {
	err := command("mount", "-t", v.kind, "-o", "loop", v.image, v.at)
	v.mounted = err == nil
	return err
}

func (v *volume) unmount() error {
	if !v.mounted {
		return nil
	}
	var err error
	for range 100 { // somebody who lists mounts may hold it for a moment
		if err = unix.Unmount(v.at, 0); !errors.Is(err, unix.EBUSY) {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	if err != nil {
		return fmt.Errorf("unmount %s: %w", v.at, err)
	}
	v.mounted = false
	return nil
}

// cut takes the power from the disk. Whoever had files on it must stand still before and be dead behind it.
func (v *volume) cut() error { return localcluster.CutPower(v.at) }

// restore is the boot after the cut: the file system replays its log.
func (v *volume) restore() error {
	if err := v.unmount(); err != nil {
		return err
	}
	return v.mount()
}

// leak writes random pieces of random files out, in no order, as a kernel short of memory does, and sometimes has the
// file system's log written behind them. It promises nobody anything: a cut then finds late pages without early ones.
func (v *volume) leak(rng *rand.Rand) error {
	err := filepath.WalkDir(v.at, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || rng.IntN(3) > 0 {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		pages := info.Size()/4096 + 1
		for range 1 + rng.IntN(4) {
			at := max(0, pages-1-rng.Int64N(32)) * 4096 // what is dirty lies at the end
			const now = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
			if err := unix.SyncFileRange(int(f.Fd()), at, 4096*(1+rng.Int64N(4)), now); err != nil {
				return fmt.Errorf("write-back of %s: %w", name, err)
			}
		}
		return nil
	})
	if err != nil || rng.IntN(2) == 0 {
		return err
	}
	f, err := os.Create(filepath.Join(v.at, "other"))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// close unmounts and removes the image.
func (v *volume) close() error {
	if err := v.unmount(); err != nil {
		return err
	}
	if err := os.Remove(v.image); err != nil && !errors.Is(err, syscall.ENOENT) {
		return err
	}
	return nil
}

// mountable tells whether this kernel knows a file system and its tool is there.
func mountable(kind string) error {
	// This makes the kernel load the module, also from within a container that has none. The list says what came of it.
	if fd, err := unix.Fsopen(kind, unix.FSOPEN_CLOEXEC); err == nil {
		_ = unix.Close(fd)
	}

	known, err := os.ReadFile("/proc/filesystems")
	if err != nil {
		return err
	}
	if !strings.Contains(string(known), "\t"+kind+"\n") {
		return fmt.Errorf("this kernel has no %s", kind)
	}

	_, err = exec.LookPath("mkfs." + kind)
	return err
}
