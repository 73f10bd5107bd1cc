package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali/internal/storage/plog"
	"sekali/internal/vfs"
)

// keepReplicas removes deleted and evicted replicas and creates new ones, beside the watch, until the store closes.
func (s *Store) keepReplicas() {
	for {
		select {
		case <-s.cl.wake:
		case <-s.stop:
			return
		}

		if !s.lockDisk() {
			return
		}
		changed, err := s.createDue()
		if text := fmt.Sprint(err); text != s.cl.told {
			s.cl.told = text
			s.report("replicas", err)
		}
		s.unlockDisk()
		s.announce(changed)
	}
}

// wakeKeeper starts keepReplicas if it has work.
func (s *Store) wakeKeeper() {
	s.mu.Lock()
	work := len(s.cl.due)+len(s.cl.doomed)+len(s.cl.evicted) > 0
	s.mu.Unlock()
	if work {
		select {
		case s.cl.wake <- struct{}{}:
		default:
		}
	}
}

// lockDisk takes member.disk; false: the store closes.
func (s *Store) lockDisk() bool {
	select {
	case s.cl.disk <- struct{}{}:
	case <-s.stop:
		return false
	}
	if s.closing.Load() {
		s.unlockDisk()
		return false
	}
	return true
}

func (s *Store) unlockDisk() { <-s.cl.disk }

func (s *Store) announce(parts []*part) {
	if len(parts) == 0 {
		return
	}
	tps := make([]TP, len(parts))
	for i, p := range parts {
		tps[i] = p.tp
	}
	s.cl.Changed(tps)
}

// createDue creates the replicas that are due, after evicted and deleted ones have made way. What fails is offline and
// stays due. It returns the partitions that have changed; under member.disk.
func (s *Store) createDue() (changed []*part, err error) {
	unremoved := s.removeEvicted()
	s.mu.Lock()
	doomed, due := slices.Clone(s.cl.doomed), slices.Clone(s.cl.due)
	s.mu.Unlock()

	faults := make([]error, len(due))
	if err = s.removeDoomed(doomed); err == nil && len(due) > 0 {
		if err = s.mayCreate(due); err == nil {
			err = s.createEntered(due, faults)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// An error of the whole step is the fault of every partition. One that fails again has not changed.
	failed := err
	for i, p := range due {
		if failed != nil {
			faults[i] = failed
		}
		if faults[i] == nil || errors.Is(p.fault, ErrPending) {
			changed = append(changed, p)
		}
		p.fault = faults[i]
		if err == nil {
			err = p.fault
		}
	}

	s.cl.due = slices.DeleteFunc(s.cl.due, func(p *part) bool { return p.fault == nil })
	s.refresh(due)
	return append(changed, doomed...), errors.Join(unremoved, err)
}

// createEntered creates empty logs and enters them in the ledger. After an error there is none of them.
func (s *Store) createEntered(parts []*part, faults []error) error {
	made := s.createEmpty(parts, faults)
	if len(made) == 0 {
		return nil
	}

	for _, p := range made {
		p.away.Store(false)
	}
	err := s.fileReplicas()
	if err != nil {
		for _, p := range made {
			p.away.Store(true)
		}
		s.takeBackEmpty(made...)
	}
	return err
}

// createEmpty makes the directories and logs of partitions that the catalog does not show, durably and in one flush.
// It returns those that it made, and notes in faults what kept the others from being made.
func (s *Store) createEmpty(parts []*part, faults []error) (made []*part) {
	for i, p := range parts {
		s.mu.Lock()
		c := s.configOf(p.tp.Topic)
		s.mu.Unlock()
		p.laid = false
		faults[i] = s.layOne(p, c)
		if faults[i] == nil {
			made = append(made, p)
		}
	}

	var err error
	if len(made) > 0 {
		err = s.sync.flush(made, true)
	}

	// Only the logs that are sound after the flush count as made.
	made = made[:0]
	for i, p := range parts {
		if faults[i] == nil {
			faults[i] = errors.Join(err, p.log.Load().Err())
		}
		if faults[i] != nil {
			s.takeBackEmpty(p)
			continue
		}
		s.sync.bringBack(p)
		made = append(made, p)
	}
	return made
}

func (s *Store) takeBackEmpty(parts ...*part) {
	s.sync.keepOut(parts...)
	s.unlay(parts)
	s.setMarks(parts, Marks{})
}

// removeDoomed removes the first of member.doomed: their directories, then what the offset files and the ledger say
// about them. After an error they stay; under member.disk.
func (s *Store) removeDoomed(doomed []*part) error {
	if len(doomed) == 0 {
		return nil
	}

	var held []*part
	for _, p := range doomed {
		p.gone = true
		if !p.away.Load() {
			held = append(held, p)
		}
	}

	if err := s.retire(held); err != nil {
		return err
	}
	for _, p := range held {
		p.away.Store(true)
	}

	if err := s.makingRoom(len(doomed), s.fileOffsets); err != nil {
		return err
	}
	if err := s.makingRoom(len(doomed), s.fileReplicas); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.cl.doomed = slices.Delete(s.cl.doomed, 0, len(doomed))
	return nil
}

// makingRoom runs a write that follows the retirement of n directories, on a full disk after removing them.
func (s *Store) makingRoom(n int, write func() error) error {
	err := write()
	if vfs.IsNoSpace(err) {
		s.report("deleted directories", s.purgeSome(n))
		err = s.needed(write)
	}
	return err
}

// retire takes logs out of service and renames their directories for removal, durably; under member.disk. Fetches under
// way keep their bytes and are not waited for.
func (s *Store) retire(parts []*part) error {
	// A context that has ended already keeps the deletion below from waiting for fetches.
	over, cancel := context.WithCancel(context.Background())
	cancel()
	s.sync.keepOut(parts...)
	for _, p := range parts {
		if err := s.keepUnexplained(p); err != nil {
			return err
		}
		if !p.gone {
			if err := s.needed(func() error { return s.keepCutFiles(p) }); err != nil {
				return err
			}
		}

		if l := p.log.Swap(nil); l != nil {
			_ = plog.DeleteUnflushed(over, l) // it has ended the service; where its rename failed, the one below decides
			p.noteRole(l)
		}
		if err := s.moveAside(p.tp, p.dir, dirDelete); err != nil {
			return err
		}
	}

	s.mu.Lock()
	s.sched.purge = true
	s.mu.Unlock()
	if err := s.c.FS.SyncDir(s.c.Dir); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	return s.wal.forget(parts)
}

// leave ends what only a cluster node does, once its loops have stopped. It keeps member.disk.
func (s *Store) leave() {
	s.cl.disk <- struct{}{}
	doomed := slices.Clone(s.cl.doomed)
	if err := s.removeDoomed(doomed); err != nil {
		s.report("replicas", err) // the next start removes them
		s.sync.keepOut(doomed...)
		for _, p := range doomed {
			if l := p.log.Swap(nil); l != nil {
				s.report("closing a deleted partition", l.Close())
			}
		}
	}
	s.report("copy of the metadata", s.copyView(true))
}
