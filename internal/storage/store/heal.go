package store

import (
	"errors"
	"fmt"

	"sekali/internal/storage/patch"
	"sekali/internal/storage/plog"
	"sekali/segment"
)

// ErrReplaced means that a copy was opened, replaced or removed since its Copy was taken.
var ErrReplaced = errors.New("store: the copy has changed")

// Copy is this node's replica of a partition at one moment, for reading and restoring batches in its files.
type Copy struct {
	Files patch.Files
	Log   *plog.Log // nil: it is closed
	Fault error     // why it does not serve

	p          *part
	generation int64
}

// Copy returns the replica of a partition, whether it serves or not. It does no I/O.
func (s *Store) Copy(tp TP) (*Copy, error) {
	p, err := s.copyOf(tp)
	if err != nil {
		return nil, err
	}

	c := &Copy{p: p, generation: p.generation(), Log: p.log.Load(), Fault: s.faultOf(p), Files: patch.Files{
		FS: s.c.FS, Dir: p.dir, Start: max(p.start.Load(), 0), High: max(p.durable.Load(), p.start.Load()),
		Compacted: p.cleaned.Load() > 0, Adopted: s.gaps,
	}}
	c.Files.Undecided = errors.Is(c.Fault, segment.ErrUndecided)
	c.Files.Flushed = p.undecided.flushed.Load()
	if c.Log != nil {
		c.Files.High, c.Files.EpochAt = c.Log.Offsets().High, c.Log.EpochAt
	} else if !errors.Is(c.Fault, ErrLost) {
		return nil, ErrPending
	}
	return c, nil
}

// Shortened reports whether Store.Shortened lists the copy.
func (c *Copy) Shortened() bool { return c.p.shortened.Load() }

// generation changes whenever the files of a copy get another owner.
func (p *part) generation() int64 { return p.owners.Load() + p.evictions.Load() }

// Current reports whether the files are still those that c describes.
func (c *Copy) Current() bool { return c.p.generation() == c.generation && c.p.log.Load() == c.Log }

// Foreign reports whether the directory bears the id of another topic.
func (c *Copy) Foreign() bool {
	if c.Log != nil {
		return false
	}
	id, err := ReadPartitionID(c.Files.FS, c.Files.Dir)
	return errors.Is(c.Fault, ErrIdentity) || (err == nil && id != c.p.tp.ID)
}

// MayRewrite is Store.MayGrow for a second copy of the segment that holds an offset, and for its indexes.
func (c *Copy) MayRewrite(offset int64) error {
	const indexBytes = 1 << 20
	s := c.p.s
	size, err := c.Files.SizeAt(offset)
	if err != nil {
		return err
	}

	if _, usable, err := s.disks.Data.ForRecords(s.c.FS).Free(s.c.Dir); err == nil && usable < size+indexBytes {
		return noSpace(s.c.Dir)
	}
	return s.MayGrow()
}

// Change runs fn while nothing opens, replaces or removes the copy. Errors: ErrReplaced, ErrClosed, and those of fn.
func (c *Copy) Change(fn func() error) error {
	p, s := c.p, c.p.s
	if !s.lockDisk() {
		return ErrClosed
	}
	defer s.unlockDisk()
	p.chore.Lock()
	defer p.chore.Unlock()

	if p.gone || p.away.Load() || !c.Current() {
		return ErrReplaced
	}
	return fn()
}

// Close closes the log for a fault in its files. The copy is lost until Store.Reopen opens it.
func (c *Copy) Close(cause error) error {
	return c.Change(func() error {
		p, s := c.p, c.p.s
		if c.Log.Err() == nil { // a replay must not undo on one replica what all give up
			if err := s.wal.void(p, c.Log); err != nil {
				return err
			}
		}

		c.Log.Fail("heal", cause)
		if err := s.checkCopy(p); errors.Is(err, ErrMissing) {
			cause = err
		}
		s.closeOffline(p, c.Log, fmt.Errorf("%w: %w", ErrLost, cause))
		return nil
	})
}

// Settle writes into the files of a copy what only the memory or the write-ahead log holds of it, whether it serves,
// has failed or is closed. It comes before any look at them.
func (c *Copy) Settle() error {
	switch {
	case c.p.s.closing.Load():
		return ErrClosed
	case c.p.away.Load() || !c.Current():
		return ErrReplaced
	case errors.Is(c.Fault, ErrMissing):
		return nil
	}
	return c.p.s.wal.complete(c.p)
}
