package main

import (
	"errors"
	"fmt"
	"path/filepath"

	"sekali/internal/fsck"
	"sekali/internal/vfs"
)

// dumpCmd shows any file of a data directory as text.
type dumpCmd struct {
	File    string `arg:"" name:"file" help:"A file of a data directory; its name tells what it is."`
	Records bool   `name:"records" short:"r" help:"Records too, not only the batches of a .log."`
	JSON    bool   `name:"json" help:"One JSON object a line."`
}

// Run shows the file. Damage is told with its position on standard error, with status 1; 2: it could not be shown.
func (c *dumpCmd) Run(io streams) error {
	o := fsck.DumpOptions{Records: c.Records, JSON: c.JSON, StoppedDir: stoppedDirOf(c.File)}
	err := fsck.Dump(vfs.OS(), c.File, io.out, o)
	switch damage := (*fsck.DamageError)(nil); {
	case err == nil:
		return nil
	case errors.As(err, &damage):
		fmt.Fprintf(io.err, "sekali: dump: %v\n", err)
		return exitError{exitFailed}
	}
	fmt.Fprintln(io.err, "sekali: dump:", err)
	return exitError{exitUsage}
}

// stoppedDirOf returns the data directory of a partition's file, or "" if a daemon runs on it. It keeps no lock: a
// start replaces the write-ahead log by a new file, and leaves the one alone that is being read.
func stoppedDirOf(file string) string {
	dir, err := filepath.Abs(filepath.Join(file, "..", ".."))
	if err != nil {
		return ""
	}
	hold, err := holdDir(vfs.OS(), dir, false)
	if err != nil || hold.Close() != nil {
		return ""
	}
	return dir
}
