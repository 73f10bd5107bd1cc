package plog

import (
	"fmt"
	"syscall"

	"sekali/batch"
	"sekali/internal/space"
)

// mayAppend reports whether the disk has space for batches that do not come from a leader.
func (l *Log) mayAppend(vs ...batch.View) bool {
	use, n := space.Records, 0
	if l.o.Needed {
		use = space.Journal
	}
	for _, v := range vs {
		n += len(v)
	}
	return !l.o.Load.Refuses() && l.hasSpace(use, n)
}

// mayCopy reports whether the disk has space for n bytes of a leader's batches, other than markers alone.
func (l *Log) mayCopy(n int) bool {
	if l.o.Needed {
		return l.hasSpace(space.CopiedJournal, n)
	}
	return !l.o.Load.Refuses() && l.hasSpace(space.CopiedRecords, n)
}

// errKeptFree is the fault of an append that Load.Space has stopped. Other writes still find space.
var errKeptFree = fmt.Errorf("%w (the remaining space is reserved for the node's own files)", syscall.ENOSPC)

// hasSpace reports a rejection as the fault that a full disk is; under mu.
func (l *Log) hasSpace(use space.Use, n int) bool {
	if d := l.o.Load; d.Space.Admit(use, n) || d.Spares.Release() && d.Space.Admit(use, n) {
		return true
	}
	l.todo.any, l.todo.fault, l.todo.err = true, "append", errKeptFree
	return false
}

// tight reports whether writes are to take no blocks ahead.
func (d *Load) tight() bool { return d.Full.Load() || d.Space.Full() }
