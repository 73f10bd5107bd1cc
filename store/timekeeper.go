package store

import (
	"path"

	"sekali/internal/retention"
)

// Timekeeper returns what judges the age of everything in the directory.
func (s *Store) Timekeeper() *retention.Timekeeper { return s.time }

// openTimekeeper comes before the start changes any file: a directory without a clock file tells by the times of the
// others when it was last in use.
func (s *Store) openTimekeeper() {
	var err error
	s.time, err = retention.OpenTimekeeper(s.c.Clock, s.c.FS, s.c.Dir, CleanFile, MarkFile, RecoveryFile)
	if s.calm = s.time.Calm(); err != nil {
		s.c.notice(Notice{Kind: NoticeFault, Path: path.Join(s.c.Dir, retention.ClockFile), Err: err,
			Text: "the history of the clock begins anew"})
	}
}

// keepTime is of the ticker.
func (s *Store) keepTime() {
	step, err := s.time.Tick()
	if step != "" {
		s.c.notice(Notice{Kind: NoticeClock, Path: s.c.Dir, Text: step})
	}
	s.repeat(retention.ClockFile, err)
}
