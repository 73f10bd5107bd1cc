package store

import (
	"errors"
	"sync/atomic"

	"sekali/plog"
)

// undecided is what a partition remembers while its log stays closed with plog.ErrUndecided.
type undecided struct {
	mayCut  atomic.Bool  // the next opening may cut
	flushed atomic.Int64 // the offset up to which the write-ahead log has shown the log to be flushed
}

// keepsTail is plog.Options.KeepTail for the next opening of a replica.
func (p *part) keepsTail() bool {
	shares := p.s.cl.Shares
	return !p.undecided.mayCut.Swap(false) && shares != nil && shares(p.tp)
}

// opened takes the outcome of an opening, and returns the offset that the log has to reach.
func (u *undecided) opened(flushed int64, err error) int64 {
	if flushed = max(flushed, u.flushed.Load()); errors.Is(err, plog.ErrUndecided) {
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
		if !c.p.shortened.Swap(true) {
			c.p.s.report("replicas", c.p.s.fileReplicas()) // a full disk must not keep the log closed
		}
		return nil
	})
}
