package store

import (
	"context"
	"math"
	"sync"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
)

const (
	// finishBytes is the largest log that FinishDue compacts. A pass that is cut off begins anew, so a larger one would
	// use up the time of every stop and never end.
	finishBytes = 128 << 20

	// tombstoneLooks is how often in a delete.retention.ms a stop reads a compacted log to find its tombstones.
	tombstoneLooks = 4
)

// handover passes the logs from the cleaner and the scrub to FinishDue.
type handover struct {
	begun   chan struct{} // closed by FinishDue
	cleaner sync.Mutex    // held by cleanLoop while it runs
}

func (h *handover) hasBegun() bool {
	select {
	case <-h.begun:
		return true
	default:
		return false
	}
}

// FinishDue does what Tick and the cleaner would do in the next seconds: rolls, retention, the expiry of ids and
// producers, and compaction. It ends with ctx or after the limit. It is for a single node whose ticks and appends have
// ended, and only Close may follow.
func FinishDue(ctx context.Context, s *Store, limit time.Duration) {
	ctx, cancel := clock.WithTimeout(ctx, s.c.Clock, limit)
	defer cancel()

	// The signal ends the cleaner's loop, which holds the lock for as long as it runs.
	close(s.sched.handover.begun)
	s.sched.handover.cleaner.Lock()
	defer s.sched.handover.cleaner.Unlock()

	s.checkServing()
	c := finisher{s, ctx}
	var all []*part
	s.parts(func(p *part) { all = append(all, p) })
	inParallel(len(all), s.choreWorkers(), func(i int) bool {
		c.tick(all[i])
		return ctx.Err() == nil
	})

	if s.c.Clean.Off {
		return
	}

	// The second call of compact is for the tombstones that findTombstones has found to be due.
	c.compact()
	c.findTombstones()
	c.compact()
}

// finisher is one call of FinishDue.
type finisher struct {
	s   *Store
	ctx context.Context
}

func (c finisher) tick(p *part) {
	if !p.chore.TryLock() { // it is being reopened or deleted
		return
	}
	defer p.chore.Unlock()

	l := p.log.Load()
	if l == nil || l.Err() != nil || p.out.Load() {
		return
	}

	flush := func() { _ = c.s.sync.flush([]*part{p}, false) } // a log whose flush failed is offline and says so
	for c.ctx.Err() == nil && plog.FinishDue(l, c.s.calm.Wall(), flush) {
	}
}

// compact does the passes that are due. The cleaner's rate spares the disk for clients, so it does not apply.
func (c finisher) compact() {
	pace := func(int64) bool { return c.ctx.Err() == nil }
	for c.ctx.Err() == nil {
		p, l := c.s.dirtiest()
		if l == nil {
			return
		}

		dirt := l.Dirt(c.s.calm.Wall())
		fits := dirt.Clean+dirt.Dirty <= finishBytes
		if fits && c.s.compact(p, l, pace) {
			continue
		}

		// The log is given up for this stop, so that dirtiest does not offer it again.
		p.cleanAfter = math.MaxInt64
		if !fits || c.ctx.Err() != nil {
			c.s.c.notice(Notice{Kind: NoticeBriefRun, TP: p.tp, Path: p.dir,
				Text: "it takes too long for a stop, and is done when the node runs for longer"})
		}
	}
}

// findTombstones is Store.findTombstones for a few of the stops, since it reads whole logs even if nothing is due.
func (c finisher) findTombstones() {
	in := plog.CleanIn{Now: c.s.calm.Wall(), Pace: func(int64) bool { return c.ctx.Err() == nil }}
	for _, t := range c.s.cat.Load().ByID {
		if t.Internal || !t.Config.Compact || !c.s.calm.FirstRunIn(t.Config.DeleteHorizonMs/tombstoneLooks) {
			continue
		}

		for _, l := range t.Partitions {
			if l == nil || c.ctx.Err() != nil {
				continue
			}
			if l.Dirt(in.Now).Clean <= finishBytes {
				_ = plog.FindTombstones(l, in) // told by the log
			}
		}
	}
}
