package plog

import (
	"errors"
	"math"

	"sekali/batch"
	"sekali/segment"
)

// A tombstone takes two passes of compaction: the first gives it a horizon, and one after that date removes it. This
// file decides when a pass is due for that reason alone, in a log that gets too few records to be dirty enough.

// The values of Log.horizon that are no dates.
const (
	unknownHorizon = 0 // after a start
	noHorizon      = math.MaxInt64
)

// duePassRate bounds the cost of these passes, each of which rewrites the whole log: one is put off by a millisecond
// for so many bytes of it.
const duePassRate = 1000

// horizonOf returns the date after which the tombstones of a batch may go.
func horizonOf(v batch.View) int64 {
	horizon := int64(noHorizon)
	if v.Attrs().Horizon() && !v.Attrs().Control() {
		_ = v.Records(func(r batch.Record) error { // a pass could not remove what cannot be read
			if r.Value == nil {
				horizon = max(v.BaseTime(), unknownHorizon+1)
			}
			return nil
		})
	}
	return horizon
}

// horizonPassed reports whether segs, which are cleanable, include the whole clean part, and a tombstone there has been
// due for so many milliseconds.
func (l *Log) horizonPassed(segs []*segment.Segment, cfg *Config, now, by int64) bool {
	horizon := l.horizon.Load()
	return horizon != unknownHorizon && horizon != noHorizon && l.coverClean(segs) &&
		l.ages(now).Lagging(cfg.DeleteHorizonMs)-by >= horizon
}

func (l *Log) coverClean(segs []*segment.Segment) bool {
	return len(segs) > 0 && segs[len(segs)-1].NextOffset() >= l.firstDirty.Load()
}

// passDue is Dirt.Due for the cleanable segments, which have size bytes.
func (l *Log) passDue(segs []*segment.Segment, cfg *Config, now, size int64) bool {
	delay, ages := size/duePassRate, l.ages(now)
	if l.horizonPassed(segs, cfg, now, delay) {
		return true
	}
	for _, s := range segs {
		if s.NextOffset() > l.firstDirty.Load() {
			return ages.Of(l.arrived(s, ages))-delay > cfg.DeleteHorizonMs
		}
	}
	return false
}

// FindTombstones reads the compacted part of a log, so that Dirt knows when its first tombstone is due. It does nothing
// if it or Clean has done so since the start. Errors are those of Clean.
func FindTombstones(l *Log, in CleanIn) error {
	if l.horizon.Load() != unknownHorizon || l.firstDirty.Load() == 0 {
		return nil
	}

	l.cleaner.Lock()
	defer l.cleaner.Unlock()
	c := cleaning{l: l, in: in, horizon: noHorizon}
	c.view, c.segs, c.cfg = l.cleanable(in.Now)
	if !l.coverClean(c.segs) || !c.pin() {
		return nil
	}
	defer c.unpin()

	for _, s := range c.segs {
		for r := reader(s); r.Pos < s.Size() && s.ID().Base < l.firstDirty.Load(); {
			pos := r.Pos
			v, err := l.lists.next(s, r)
			if err != nil {
				return c.damaged(s, pos, err)
			}
			c.horizon = min(c.horizon, horizonOf(v))
			if errors.Is(c.pace(&c.out.Read, len(v)), errStopped) {
				return l.Err()
			}
		}
	}

	l.horizon.Store(c.horizon)
	return nil
}
