package main

import (
	"errors"
	"fmt"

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
	err := fsck.Dump(vfs.OS(), c.File, io.out, fsck.DumpOptions{Records: c.Records, JSON: c.JSON})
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
