package store

import (
	"context"
	"errors"
	"fmt"

	"sekali/internal/base/retention"
	"sekali/internal/vfs"
)

// Close ends the store in order: housekeeping and rounds stop, every log is flushed, completed and closed, the
// offset files are written, and the clean-shutdown file comes last. It is not written if anything failed or a
// partition was offline: the next start then scans. If ctx ends first Close returns its error; the closing goes on,
// and the directory is in no worse state than after a crash. Nothing else of the store may be used any more.
func (s *Store) Close(ctx context.Context) error {
	if !s.closing.CompareAndSwap(false, true) {
		return ErrClosed
	}
	done := make(chan error, 1)
	go func() { done <- s.close() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("store: closing: %w", ctx.Err())
	}
}

func (s *Store) close() error {
	s.stopWatch()
	if s.cl != nil {
		s.cl.end()
	}
	close(s.stop)
	s.wal.endPause()
	s.admin.Lock() // an administrative call at work ends first
	defer s.admin.Unlock()
	s.mu.Lock() // and no reopening begins after this
	s.mu.Unlock()
	s.loops.Wait()
	if s.lend() { // a stop writes, on a full disk too
		defer s.takeBack()
	}

	if s.cl != nil {
		s.leave()
	}
	var all []*part
	s.parts(func(p *part) { all = append(all, p) })
	s.sync.keepOut(all...)
	err := errors.Join(s.wal.end(), s.closeAll(all))
	s.closeHidden()
	close(s.sync.work)
	s.helpers.Wait()

	// No Tick will free the closed logs' memory. The first call marks it as unused, and the second frees it.
	s.c.Shared.Trim()
	s.c.Shared.Trim()

	s.marks.Lock()
	for _, p := range all {
		p.seen = p.durable.Load()
	}
	s.marks.Unlock()
	s.report(retention.ClockFile, s.time.Save()) // without it, up to a minute does not count
	if ferr := s.fileOffsets(); ferr != nil {
		return errors.Join(err, ferr)
	}
	if err != nil {
		return err
	}
	if err := endRecycling(&s.c); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if s.c.Written {
		if err := s.fileEnds(all); err != nil {
			return err
		}
	}
	return s.markClean()
}

// markClean writes the file that lets the next start trust everything.
func (s *Store) markClean() error {
	if err := vfs.WriteFileAtomic(s.c.FS, s.c.Dir, CleanFile, []byte(`{"version":0,"brokerEpoch":-1}`)); err != nil {
		return fmt.Errorf("store: %s: %w", CleanFile, err)
	}
	return nil
}

// closeAll closes the logs, a few at a time. A partition that is offline is an error: the next start must look at it.
func (s *Store) closeAll(all []*part) error {
	errs := make([]error, len(all))
	inParallel(len(all), max(s.c.threads(), s.choreWorkers()), func(i int) bool {
		errs[i] = s.closePart(all[i])
		return true
	})
	return errors.Join(errs...)
}

// closeHidden closes the logs of topics whose creation or deletion has not ended; the next start settles them.
func (s *Store) closeHidden() {
	s.mu.Lock()
	var hidden []*part
	for _, parts := range s.prepared {
		hidden = append(hidden, parts...)
	}
	for _, l := range s.leaving {
		hidden = append(hidden, l.topic.parts...)
	}
	s.mu.Unlock()
	s.sync.keepOut(hidden...)
	for _, p := range hidden {
		p.chore.Lock()
		if l := p.log.Load(); l != nil {
			s.report("closing a partition that is not in the catalog", l.Close())
		}
		p.chore.Unlock()
	}
}

func (s *Store) closePart(p *part) error {
	p.chore.Lock()
	defer p.chore.Unlock()
	l := p.log.Load()
	if l == nil {
		return &OfflineError{TP: p.tp, Err: s.faultOf(p)}
	}
	if err := l.Err(); err != nil {
		return errors.Join(&OfflineError{TP: p.tp, Err: err}, l.Close())
	}
	if err := l.Close(); err != nil {
		return fmt.Errorf("store: closing %s: %w", p.tp, err)
	}
	return nil
}

// fileEnds notes the ends of the closed logs: after a clean stop nothing is to be told as lost.
func (s *Store) fileEnds(all []*part) error {
	o := Offsets{}
	for _, p := range all {
		o[p.place()] = p.durable.Load()
	}
	return WriteOffsets(s.c.FS, s.c.Dir, HighFile, o)
}
