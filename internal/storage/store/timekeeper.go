package store

import (
	"os"
	"path"
	"slices"

	"sekali/batch"
	"sekali/internal/base/retention"
	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
	"sekali/segment"
)

// Timekeeper returns what judges the age of everything in the directory.
func (s *Store) Timekeeper() *retention.Timekeeper { return s.time }

// openTimekeeper comes before the start changes any file: a directory without a clock file tells by the times of the
// others when it was last in use.
func (s *Store) openTimekeeper() {
	var err error
	s.time, err = retention.OpenTimekeeper(s.c.Clock, s.c.FS, s.c.Dir,
		func() int64 { return lastUsed(s.c.FS, s.c.Dir) })
	s.calm = s.time.Calm()
	if err != nil {
		s.c.notice(Notice{Kind: NoticeFault, Path: path.Join(s.c.Dir, retention.ClockFile), Err: err,
			Text: "the history of the clock begins anew"})
	}

	if s.cl != nil && s.cl.Confirm != nil {
		s.time.Share(s.cl.Confirm)
	}
	if s.cl != nil {
		s.calm.ForgetRuns() // a member that runs may lead nothing, so its running time gave no client a chance
	}
}

// checkServing keeps a run from counting as time in which clients could come back, if some of them cannot: those of a
// partition that is offline, or of a topic that belongs to a mirror.
func (s *Store) checkServing() {
	for _, t := range s.cat.Load().ByID {
		offline := slices.ContainsFunc(t.Partitions, func(l *plog.Log) bool { return l == nil || l.Err() != nil })
		if offline || t.Config.Mirror != "" {
			s.calm.ForgetRuns()
			return
		}
	}
}

// lastUsed returns a date until which a directory was in use, or 0 for a new one. The times of its files tell that,
// unless they are those of a copy, by whatever the clock showed then. A copy looks younger than all of its records.
func lastUsed(files vfs.FS, dir string) int64 {
	changed := func(name string) int64 {
		info, _ := files.Stat(path.Join(dir, name)) // a missing file has no time
		return info.Changed
	}

	last := max(changed(CleanFile), changed(MarkFile), changed(RecoveryFile))
	created := changed(PropertiesFile)
	names, _ := files.ReadDir(dir) // the start fails on that later

	// One segment that began after meta.properties was written shows that the files are no copy.
	var newest int64
	for _, name := range names {
		newest = max(newest, lastSegmentBegan(files, path.Join(dir, name)))
		if newest >= created {
			return last
		}
	}

	if newest == 0 {
		return last
	}
	return newest
}

// lastSegmentBegan returns the timestamp of the first batch in the last segment that has one, or 0.
func lastSegmentBegan(files vfs.FS, dir string) int64 {
	names, _ := files.ReadDir(dir) // not all are directories
	header := make(batch.View, batch.HeaderLen)
	for _, name := range slices.Backward(names) {
		if _, suffix, ok := segment.ParseName(name); !ok || suffix != segment.LogSuffix {
			continue
		}

		f, err := files.OpenFile(path.Join(dir, name), os.O_RDONLY, 0)
		if err != nil {
			continue
		}
		_, err = f.ReadAt(header, 0)
		_ = f.Close()
		if err == nil && header.MaxTime() > 0 {
			return header.MaxTime()
		}
	}
	return 0
}

// keepTime lets the Timekeeper tick, and reports a step of the clock. The ticker's goroutine calls it.
func (s *Store) keepTime() {
	s.checkServing()
	step, err := s.time.Tick()
	if step != "" {
		s.c.notice(Notice{Kind: NoticeClock, Path: s.c.Dir, Text: step})
	}
	s.repeat(retention.ClockFile, err)
}
