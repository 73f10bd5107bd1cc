package store

import (
	"errors"
	"sync/atomic"

	"sekali/segment"
)

// undecided is what a partition remembers while its log stays closed with segment.ErrUndecided.
type undecided struct {
	mayCut  atomic.Bool  // the next opening may cut
	flushed atomic.Int64 // the offset up to which the write-ahead log has shown the log to be flushed
}

// keepsTail is plog.Options.KeepTail for the next opening of a replica.
func (p *part) keepsTail() bool { return !p.undecided.mayCut.Swap(false) && p.compared() }

// compared reports whether a replica is compared with others after a crash. Only then does a torn write count for
// Shortened: elections without a comparison must prefer a torn copy to one that has lost whole batches.
func (p *part) compared() bool { return p.s.cl.Shares != nil && p.s.cl.Shares(p.tp) }

// opened takes the outcome of an opening, and returns the offset that the log has to reach.
func (u *undecided) opened(flushed int64, err error) int64 {
	flushed = max(flushed, u.flushed.Load())
	if errors.Is(err, segment.ErrUndecided) {
		u.flushed.Store(flushed)
	} else {
		u.flushed.Store(0)
	}
	return flushed
}

// AllowCut lets the next opening of a copy cut it at its first bad batch above the mark.
func (c *Copy) AllowCut() error {
	return c.Change(func() error {
		c.p.undecided.mayCut.Store(true)
		return c.markShortened()
	})
}

// MarkShortened lists a copy in Store.Shortened. It comes before any healing that hides where the copy broke off.
func (c *Copy) MarkShortened() error { return c.Change(c.markShortened) }

func (c *Copy) markShortened() error {
	if !c.p.shortened.Swap(true) {
		c.p.s.fileShortened()
	}
	return nil
}

// fileShortened stores the list of Shortened; under member.disk. A failure is only reported, since a full disk must not
// keep a log closed.
func (s *Store) fileShortened() { s.report("replicas", s.fileReplicas()) }
