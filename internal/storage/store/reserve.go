package store

import (
	"errors"
	"fmt"
	"os"
	"path"
	"sync"

	"sekali/internal/storage/plog"
	"sekali/internal/storage/space"
	"sekali/internal/vfs"
)

// ReserveFile holds blocks for the day the disk is full: what gives room again (retention, a raised log start) first
// has to write a little, and so has a start. It is empty, and missing while its blocks are lent.
const ReserveFile = "sekali.reserve"

// reserve is the state of the file. Lock gives its blocks back to a start, Open takes them again, and so do the ticks
// that find plenty of room.
type reserve struct {
	mu   sync.Mutex // held while the blocks are lent
	size int64      // of the blocks held; under mu
}

// lend gives the reserved blocks to what the caller is about to write, and keeps client appends from taking them. It
// is false if they are lent already.
func (s *Store) lend() bool { return s.lendOver(0) }

// lendOver is lend if more than that many bytes are held.
func (s *Store) lendOver(least int64) bool {
	if !s.reserve.mu.TryLock() {
		return false
	}
	if least > 0 && s.reserve.size <= least {
		s.reserve.mu.Unlock()
		return false
	}
	s.load.Full.Store(true)
	s.reserve.size = 0
	s.report(ReserveFile, vfs.IgnoreMissing(s.c.FS.Remove(path.Join(s.c.Dir, ReserveFile))))
	return true
}

// takeBack ends lend: whatever of the blocks is free is reserved again before appends go on.
func (s *Store) takeBack() {
	s.report(ReserveFile, s.hold())
	s.load.Full.Store(false)
	s.reserve.mu.Unlock()
}

// hold reserves as many blocks as there are, up to reserveBytes; under reserve.mu.
func (s *Store) hold() error {
	name := path.Join(s.c.Dir, ReserveFile)
	f, err := s.c.FS.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if vfs.IsNoSpace(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	for step := int64(reserveBytes); step >= reserveLeast; step /= 2 {
		size := min(s.reserve.size+step, reserveBytes)
		if err = f.Allocate(size); err == nil {
			s.reserve.size = size
		} else if !vfs.IsNoSpace(err) {
			break
		}
	}
	if vfs.IsNoSpace(err) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// replenish makes the reserve whole again where room is plenty; of the ticker.
func (s *Store) replenish() error {
	s.reserve.mu.Lock()
	defer s.reserve.mu.Unlock()
	if s.reserve.size == reserveBytes {
		return nil
	}
	if roomy, err := s.roomy(); !roomy {
		return err
	}
	return s.hold()
}

// watchSpace tells the logs how much of the disk they may take.
func (s *Store) watchSpace() {
	s.disks = newDisks(s.c)
	s.load.Space = s.disks.Data
	s.load.Logs = func(yield func(*plog.Log) bool) {
		more := true
		s.parts(func(p *part) {
			if l := p.log.Load(); l != nil && more {
				more = yield(l)
			}
		})
	}
	s.load.Roomy = func() bool {
		roomy, _ := s.roomy() // an error leaves the refusal standing; replenish tells it
		return roomy
	}
}

// roomy reports that the disk has room for the reserve and plenty besides.
func (s *Store) roomy() (bool, error) {
	_, usable, err := s.c.FS.Free(s.c.Dir)
	return err == nil && usable >= 4*reserveBytes, err
}

// MayGrow is asked, from any goroutine, before the node is made to keep more than records: a partition, a user, a rule.
// While the reserved blocks are lent and there is no room besides it gives an error for which vfs.IsNoSpace holds: what
// such a write took would never come back to the reserve. It gives the same while Config.KeepFree stops records.
func (s *Store) MayGrow() error {
	if s.load.Refuses() || !s.disks.Data.Fits(space.Records) {
		return noSpace(s.c.Dir)
	}
	return nil
}

// Needed runs a write of some hundred bytes that ends something and has to succeed on a full disk too: the decision
// about a transaction, its marker, or a right that is taken back. It takes from the upper half of the reserve: the rest
// is for what gives room. It may be called from any goroutine, also for several writes at a time; write may run twice.
func (s *Store) Needed(write func() error) error {
	err := write()
	if !vfs.IsNoSpace(err) {
		return err
	}
	if !s.lendOver(reserveBytes / 2) {
		if !s.load.Full.Load() {
			return err
		}
		return write() // somebody else has lent the blocks
	}
	defer s.takeBack()
	return write()
}

// needed runs a small write that has to succeed on a full disk too.
func (s *Store) needed(write func() error) error {
	err := write()
	if vfs.IsNoSpace(err) && s.lend() {
		defer s.takeBack()
		err = write()
	}
	return err
}
