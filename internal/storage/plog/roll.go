package plog

import (
	"fmt"
	"slices"

	"sekali/batch"
	"sekali/internal/clock"
	"sekali/internal/vfs"
	"sekali/segment"
)

// roll begins a new segment at the end of the log; under mu. Nothing is flushed here: the next round flushes the old
// segment and the directory before the new one (spec: on disk, 5), and the housekeeper completes the old one's indexes.
// The producer snapshot of the new base begins as a mark; if an earlier one still runs, the next Tick makes another.
// The new segment can hold next, if that is not nil, whatever its size: a leader may have taken it under other limits.
func (l *Log) roll(next batch.View) error {
	if err := l.writeBuffered("roll"); err != nil { // or a process death would leave a gap before the new segment
		return err
	}
	old, base := l.active, l.end.Load()
	keep := l.segs
	if old.Size() == 0 {
		// Made under a smaller segment.bytes, or too small for one batch: it gives its name to the new one.
		keep = without(l.segs, []*segment.Segment{old})
		old.Retire(true)
	}
	size := max(l.segmentBytes(&l.cfg), int64(len(next)))
	s, err := segment.Create(l.o.Dir, segment.ID{Base: base}, l.segOptionsOfSize(&l.cfg, size))
	if err != nil {
		if vfs.IsNoSpace(err) && len(keep) == len(l.segs) {
			l.todo.any, l.todo.fault, l.todo.err = true, "roll", err
			return fmt.Errorf("%w: %w", ErrFull, err)
		}
		l.segs = keep
		l.takeDown(offline("roll", err), "roll")
		return l.down.Load().err
	}
	if len(keep) == len(l.segs) {
		l.unsynced = append(l.unsynced, old)
		l.unsealed = append(l.unsealed, old)
		l.owed++
		l.todo.hurry = l.o.Written
		if now := l.o.Clock.Mono(); !l.ck.begun && l.pids.Begin(base, now.Milliseconds()) {
			l.began(base, now)
		} else {
			l.ck.wanted = true // the earlier one ends below what compaction and retention wait for
		}
	}
	l.setSegs(append(slices.Clone(keep), s))
	l.from, l.dirDirty, l.born = 0, true, l.o.Clock.Mono()
	l.tail = peak{time: -1, last: -1}
	if l.rep != nil {
		l.advance(0) // a high watermark at the end moves over to the new segment
	}
	l.todo.any = true
	l.todo.rolled = append(l.todo.rolled, base)
	return nil
}

// outgrownMin is the smallest segment.bytes of a topic. It keeps a tiny retention.bytes from making a file per batch.
const outgrownMin = 1 << 20

// outgrown reports whether the active segment alone holds retention.bytes; under mu. Only whole segments are deleted,
// so the log would otherwise grow to segment.bytes. A tiered log is rolled by Tier.tick.
func (l *Log) outgrown() bool {
	c := &l.cfg
	return c.RetainBytes >= 0 && c.Delete && !c.Tier.On && l.active.Size() >= max(c.RetainBytes, outgrownMin)
}

// inheritAge makes the active segment as old as it was at the start, or a node that restarts more often than
// segment.ms would never roll an idle log; chore is held. No file says when the segment began, so its age is taken to
// be the time since its last write plus the span of its timestamps.
func (l *Log) inheritAge(now int64) {
	l.mu.Lock()
	s := l.inherited
	l.inherited = nil
	l.mu.Unlock()
	if s == nil {
		return
	}
	ages := l.ages(now)
	age := clock.Millis(ages.Of(l.arrived(s, ages)))
	if newest, _ := s.MaxTime(); s.FirstTime() >= 0 {
		age = clock.Millis(age.Milliseconds() + max(min(newest, now)-s.FirstTime(), 0))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.active == s {
		l.born = min(l.born, l.o.Clock.Mono()-age)
	}
}
