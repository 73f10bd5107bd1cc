package plog

import (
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
	return !l.o.Load.Refuses() && l.o.Load.Space.Admit(use, n)
}

// mayCopy reports whether the disk has space for n bytes of a leader's batches, other than markers alone.
func (l *Log) mayCopy(n int) bool {
	if l.o.Needed {
		return l.o.Load.Space.Admit(space.CopiedJournal, n)
	}
	return !l.o.Load.Refuses() && l.o.Load.Space.Admit(space.CopiedRecords, n)
}

// tight reports whether writes are to take no blocks ahead.
func (d *Load) tight() bool { return d.Full.Load() || d.Space.Full() }
