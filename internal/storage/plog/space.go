package plog

import (
	"fmt"
	"syscall"

	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

// mayAppend reports whether the disk has space for batches that do not come from a leader.
func (l *Log) mayAppend(batches []byte) bool {
	use := space.Records
	if l.o.Needed {
		use = space.Journal
	}
	return !l.o.Load.Refuses() && l.hasSpace(use, len(batches))
}

// lacksSpaceToBegin reports whether a transaction's first batch is to be rejected before its coordinator is asked.
// Once the partition is in the transaction, the abort writes a marker, and markers are never held back: a worker that
// retries its output would fill the reserved space with them.
func (l *Log) lacksSpaceToBegin(p *pending) bool {
	return !p.must && l.o.Load.Space.Full() && !l.mayAppend(p.v)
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
	d := l.o.Load
	admitted := d.Space.Admit(use, n)

	// Blocks that were reserved ahead are given back first, and recycled files only if the bytes were not admitted.
	if !admitted || d.Space.Low() { // early, since a cluster node whose disk counts as full gives its partitions away
		d.releaseAhead(l)
	}
	if !admitted {
		d.Spares.Release()
	}
	if admitted || d.Space.Admit(use, n) {
		return true
	}

	l.todo.any = true
	l.todo.fault, l.todo.err = "append", errKeptFree
	return false
}

// tight reports whether the next write is to take no blocks ahead, and otherwise notes that it may.
func (d *Load) tight() bool {
	if d.Full.Load() || d.Space.Low() {
		return true
	}
	if !d.ahead.Load() {
		d.ahead.Store(true)
	}
	return false
}

// ReleaseAhead frees the blocks that logs have reserved for appends to come.
func (d *Load) ReleaseAhead() { d.releaseAhead(nil) }

// releaseAhead is for a caller that holds the lock of own, if that is not nil. It therefore waits for no other log: one
// that is locked is left to the next call.
func (d *Load) releaseAhead(own *Log) {
	d.releasing.Lock()
	defer d.releasing.Unlock()
	if d.Logs == nil || !d.ahead.Swap(false) {
		return
	}

	for l := range d.Logs {
		if l != own && !l.mu.TryLock() {
			d.ahead.Store(true)
			continue
		}
		if l.down.Load() == nil && !l.stopped && (l.rep == nil || !l.rep.cutting) {
			if err := l.active.ReleaseAhead(); err != nil {
				l.late.put("append", err)
			}
		}
		if l != own {
			l.mu.Unlock()
		}
	}
}

// madeSpace reports whether a write that has failed is worth repeating at once; under mu. Without Load.Space, as in a
// program that embeds the store, only a write finds out that the disk is full.
func (l *Log) madeSpace(err error) bool {
	if err == nil || !vfs.IsNoSpace(err) {
		return false
	}

	_, before, _ := l.o.FS.Free(l.o.Dir) // 0 if it is not known
	l.o.Load.releaseAhead(l)
	_, after, _ := l.o.FS.Free(l.o.Dir)
	return after > before
}

// segmentBytes is the size at which a segment is rolled: segment.bytes, or less on a small disk.
func (l *Log) segmentBytes(c *Config) int64 { return min(c.SegmentBytes, l.o.Load.Space.SegmentMax()) }

// A roll takes about rollBytes for new files. On a full disk that pays for a segment of rollWorthBytes or more.
const rollBytes, rollWorthBytes = 16 << 10, 64 << 10

// rollForSpace rolls a compacted log on a full disk, because the outdated records of an active segment cannot be
// removed. The coordinators' journals are such logs, and they go on growing while workers drain the disk.
func (l *Log) rollForSpace() {
	disk := l.o.Load.Space
	if !disk.Full() {
		return
	}

	use := space.Compaction
	if l.o.Needed {
		use = space.Journal
	}

	l.mu.Lock()
	defer l.unlock()
	pays := l.down.Load() == nil && l.cfg.Compact && l.active.Size() >= rollWorthBytes
	if pays && disk.Admit(use, rollBytes) {
		l.rollIdle()
	}
}
