package plog

import (
	"path"
	"slices"
	"sort"

	"sekali/internal/base/retention"
	"sekali/segment"
)

// arrivals knows by when a log's records had arrived on this node, in wall milliseconds; under Log.mu. It goes by
// offsets, so that compaction, which replaces files, makes nothing younger.
type arrivals struct {
	opened int64     // the date
	found  int64     // the segments that end at or below this offset were not written to since
	marks  []arrival // one for each other segment, by ascending offset
}

// arrival says that the offsets below end had arrived by a date.
type arrival struct{ end, date int64 }

// noteArrival notes a write to the active segment, which now ends at end; under mu.
func (l *Log) noteArrival(end int64) {
	a, base := &l.arrivals, l.active.ID().Base

	// The active segment has one mark, which the new one replaces.
	n := len(a.marks)
	for n > 0 && a.marks[n-1].end > base {
		n--
	}
	a.marks = a.marks[:n]

	// The marks of deleted segments are dropped only when the slice would have to grow.
	if n == cap(a.marks) {
		first := l.segs[0].ID().Base
		a.marks = slices.DeleteFunc(a.marks, func(m arrival) bool { return m.end <= first })
	}

	a.found = min(a.found, base)
	a.marks = append(a.marks, arrival{end, l.wall()})
}

// arrived returns a date by which all records of a segment had arrived; mu is free.
func (l *Log) arrived(s *segment.Segment, ages retention.Ages) int64 {
	l.mu.Lock()
	a := &l.arrivals
	next, date := s.NextOffset(), ages.Now
	if i := sort.Search(len(a.marks), func(i int) bool { return a.marks[i].end >= next }); i < len(a.marks) {
		date = a.marks[i].date
	}
	found, opened := next <= a.found, a.opened
	l.mu.Unlock()

	if !found {
		return date
	}

	// The segment has not been written since the log was opened. The time of its file is used if that is the earlier.
	st, err := l.o.FS.Stat(path.Join(l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix)))
	date = ages.Written(st.Changed)
	if err == nil && st.Changed > 0 && ages.Of(date) > ages.Of(opened) {
		return date
	}
	return opened
}

// outlived reports whether the records of a segment, whose largest timestamp is newest, are older than keep
// milliseconds; mu is free.
func (l *Log) outlived(s *segment.Segment, newest, keep, now int64) bool {
	ages := l.ages(now)
	return ages.Expired(newest, func() int64 { return l.arrived(s, ages) }, keep)
}

// wall dates things, in milliseconds. Only ages may judge them.
func (l *Log) wall() int64 {
	if l.o.Calm != nil {
		return l.o.Calm.Wall()
	}
	return l.o.Clock.Wall()
}

func (l *Log) ages(now int64) retention.Ages { return retention.Ages{Calm: l.o.Calm, Now: now} }
