package store

import (
	"errors"

	"sekali/internal/vfs"
)

// dropped reports whether there is evidence that this node's copy is to be deleted (R18). Only the start and the
// watch's goroutine call it.
func (m *member) dropped(tp TP) bool { return m.Dropped == nil || m.Dropped(tp) }

// weigh notes whether a copy that is leaving the node has to be kept. The watch's goroutine calls it, under Store.mu.
func (m *member) weigh(p *part) {
	if m.dropped(p.tp) || p.away.Load() {
		delete(m.unexplained, p)
	} else {
		m.unexplained[p] = true
	}
}

// keepUnexplained sets a copy aside in place of its deletion if weigh has found no evidence; under member.disk.
func (s *Store) keepUnexplained(p *part) error {
	s.mu.Lock()
	keep := s.cl.unexplained[p]
	s.mu.Unlock()
	if !keep {
		return nil
	}

	if l := p.log.Swap(nil); l != nil {
		l.Resign()
		s.report("closing a partition", l.Close())
		p.noteRole(l)
	}

	// A log that has failed writes nothing when it is closed.
	if err := s.wal.complete(p); err != nil && !errors.Is(err, errNoDirectory) {
		return err
	}

	empty, err := removeLaid(s.c.FS, p.dir)
	if !empty && err == nil {
		err = s.setStray(p.tp, p.dir)
	}
	if err := vfs.IgnoreMissing(err); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.cl.unexplained, p)
	return nil
}

func (s *Store) setStray(tp TP, dir string) error {
	if err := s.moveAside(tp, dir, dirStray); err != nil {
		return err
	}
	s.c.notice(Notice{Kind: NoticeStray, TP: tp, Path: dir, Text: "the cluster neither has this replica nor knows of " +
		"its deletion; its records were set aside as -stray"})
	return nil
}
