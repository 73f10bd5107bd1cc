//go:build linux

// Command volume mounts a new file system on an imitated cloud volume: volume [flags] DIR. It needs root.
//
// The volume is a file in memory that FUSE serves with delays, under a loop device. The command prints "ready", and
// unmounts DIR when its standard input ends or a signal comes. So a parent that dies leaves nothing behind.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// fileSystems have options with which they write nothing in the background after they are mounted.
var fileSystems = map[string]struct{ mkfs, mount string }{
	"ext4": {"-Enodiscard,lazy_itable_init,lazy_journal_init", "noinit_itable"},
	"xfs":  {"-K", "defaults"},
}

func main() {
	var l limits
	kind := flag.String("fs", "ext4", "ext4 or xfs")
	flag.Float64Var(&l.megabytes, "mbs", 125, "MB a second, read and written")
	flag.Float64Var(&l.operations, "iops", 3000, "operations a second, each of at most 256 KiB")
	flag.DurationVar(&l.latency, "latency", 700*time.Microsecond, "of each operation")
	flag.Parse()

	_, known := fileSystems[*kind]
	if !known || flag.NArg() != 1 || l.megabytes <= 0 || l.operations <= 0 {
		log.Fatal("usage: volume [-fs ext4|xfs] [flags] DIR, with limits above 0; -h lists them")
	}
	if err := run(*kind, flag.Arg(0), l); err != nil {
		log.Fatal("volume: ", err)
	}
}

func run(kind, dir string, l limits) error {
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGPIPE)
	defer stop()

	file, err := os.CreateTemp("", "sekali-volume-")
	if err != nil {
		return err
	}
	d, err := mountDisk(file.Name(), l)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(file.Name()))
	}
	served := make(chan error, 1)
	go func() { served <- d.serve() }()

	// From here on only the loop device holds the disk, which ends with it.
	err = mountOn(file.Name(), kind, dir)
	detached := errors.Join(unix.Unmount(file.Name(), unix.MNT_DETACH), os.Remove(file.Name()))
	if err != nil {
		return errors.Join(err, detached)
	}

	d.limited.Store(true)
	fmt.Println("ready")
	inputEnded := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends the input too
		close(inputEnded)
	}()
	select {
	case <-inputEnded:
	case <-ctx.Done():
	}

	d.limited.Store(false)
	if _, err := command("umount", "--lazy", dir); err != nil {
		return err
	}
	return errors.Join(detached, <-served)
}

// mountOn makes a file system on a loop device over file, and mounts it at dir.
func mountOn(file, kind, dir string) error {
	loop, err := command("losetup", "--find", "--show", "--direct-io=on", file)
	if err != nil {
		return err
	}

	_, err = command("mkfs."+kind, "-q", fileSystems[kind].mkfs, loop)
	if err == nil {
		_, err = command("mount", "-t", kind, "-o", fileSystems[kind].mount, loop, dir)
	}

	// Linux puts this off while the device is mounted.
	_, detachErr := command("losetup", "--detach", loop)
	return errors.Join(err, detachErr)
}

func command(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
