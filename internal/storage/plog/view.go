package plog

import (
	"errors"
	"runtime"
	"slices"
	"sort"
	"sync/atomic"

	"sekali/segment"
)

// view is an immutable list of segments in ascending order; the last one is the active one.
//
// A read takes one view and passes it down. What it needs beside the batches is true only of that view: its limit is a
// position in one of these files, and a segment that leaves the log takes its aborted transactions along. So the read
// pins each segment before it touches it, and if that fails it starts again from nothing (errReplaced).
type view struct {
	segs      []*segment.Segment
	interrupt hook

	// Reads remember here what they have skipped. A run that is empty in a later view may hold a marker in this one.
	emptyRun   atomic.Pointer[offsetRange] // the highest run of offsets without records
	sealedRun  atomic.Pointer[offsetRange] // the same for reads that skip seals too
	markerRun  atomic.Pointer[offsetRange] // for those that skip all markers
	abortedRun atomic.Pointer[offsetRange] // for those that skip markers and aborted batches
}

// errReplaced ends an attempt to read from a view whose segments have left the log.
var errReplaced = errors.New("plog: the segments of a read were replaced")

// hook lets a test act between two steps of a read. It is nil outside tests.
type hook func()

func (h hook) run() {
	if h != nil {
		h()
	}
}

// visible returns the view and the limits of one moment. The positions of the limits lie in that view's segments once
// view.locate has been applied.
func (l *Log) visible() (v *view, high, stable spot, start int64) {
	for {
		v = l.view.Load()
		v.interrupt.run()

		high, stable, start = l.lim.get()
		v.interrupt.run()

		if l.view.Load() == v {
			v.interrupt.run()
			return v, high, stable, start
		}
	}
}

// locate puts a limit that lies between two segments at the beginning of the second. A roll can leave it as a position
// at the end of the first, whose file compaction may replace from then on.
func (v *view) locate(limit spot) spot {
	if i := v.floor(limit.offset); i >= 0 && v.segs[i].ID().Base == limit.offset {
		return spot{offset: limit.offset, base: limit.offset}
	}
	return limit
}

// pin pins segment i, or returns errReplaced.
func (v *view) pin(i int) (*segment.Segment, error) {
	v.interrupt.run()
	if !v.segs[i].TryPin() {
		return nil, errReplaced
	}

	v.interrupt.run()
	return v.segs[i], nil
}

// retryReplaced repeats an attempt, which takes a view of its own, for as long as it returns errReplaced.
func (l *Log) retryReplaced(attempt func() error) error {
	for {
		if err := attempt(); !errors.Is(err, errReplaced) {
			return err
		}
		if err := l.Err(); err != nil {
			return err
		}
		runtime.Gosched() // a roll retires an empty segment before it publishes the next view
	}
}

// floor is the index of the segment that would hold offset: the greatest base at or below it; -1 if there is none.
func (v *view) floor(offset int64) int {
	return sort.Search(len(v.segs), func(i int) bool { return v.segs[i].ID().Base > offset }) - 1
}

// next is the offset behind the last batch of segment i: the next one's base, or end for the active one.
func (v *view) next(i int, end int64) int64 {
	if i+1 < len(v.segs) {
		return v.segs[i+1].ID().Base
	}
	return end
}

// setSegs publishes a new list of segments, which must not be changed afterwards; under mu.
func (l *Log) setSegs(segs []*segment.Segment) {
	l.segs = segs
	l.active = segs[len(segs)-1]
	l.view.Store(&view{segs: segs, interrupt: l.o.interrupt})
}

// pin pins the segment that holds offset, or the first one if it lies below all of them, and returns the view it was
// found in and its place there. A segment retired in between is not found again in the newer view. s is nil once the
// log serves no more.
func (l *Log) pin(offset int64) (v *view, i int, s *segment.Segment) {
	for {
		v = l.view.Load()
		i = max(v.floor(offset), 0)
		if s, err := v.pin(i); err == nil {
			return v, i, s
		}
		if l.down.Load() != nil {
			return v, i, nil
		}
		runtime.Gosched()
	}
}

// without is list less the segments in gone, freshly allocated.
func without(list, gone []*segment.Segment) []*segment.Segment {
	return slices.DeleteFunc(slices.Clone(list), func(s *segment.Segment) bool { return slices.Contains(gone, s) })
}
