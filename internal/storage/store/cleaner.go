package store

import (
	"context"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/clean"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/space"
)

// The usual bounds of compaction, as Kafka has them but for the rate, which Kafka does not bound.
const (
	cleanEveryUsual = 15 * time.Second
	cleanBytesUsual = 128 << 20
	cleanRateUsual  = 64 << 20
)

// cleanAgain is how long a log is left alone after its compaction failed.
const cleanAgain = 10 * time.Minute

// CleanConfig bounds compaction (log.cleaner.*).
type CleanConfig struct {
	Off   bool
	Every time.Duration // between two looks where nothing was dirty enough; 0: 15 s
	Bytes int64         // of memory for keys; 0: 128 MiB. What does not fit is left to the next turn
	Rate  int64         // bytes a second read and written; 0: 64 MiB
}

// WithDefaults returns c with the usual values where nothing is said.
func (c CleanConfig) WithDefaults() CleanConfig {
	if c.Every <= 0 {
		c.Every = cleanEveryUsual
	}
	if c.Bytes <= 0 {
		c.Bytes = cleanBytesUsual
	}
	if c.Rate <= 0 {
		c.Rate = cleanRateUsual
	}
	return c
}

// cleanFirst is the longest wait for the cleaner's first look: a run may be shorter than a backoff.
const cleanFirst = time.Second

// cleanLoop compacts one log after the other until the store closes or FinishDue takes over.
func (s *Store) cleanLoop() {
	s.sched.handover.cleaner.Lock()
	defer s.sched.handover.cleaner.Unlock()

	if !s.idle(min(cleanFirst, s.tuning.Load().clean.Every)) {
		return
	}
	for busy := s.cleanRound(false); !s.ending() && (busy || s.backOff()); {
		busy = s.cleanRound(busy)
	}
}

// ending reports whether background work is to stop.
func (s *Store) ending() bool { return s.closing.Load() || s.sched.handover.hasBegun() }

// cleanRound is CleanDirtiest. After a pause it first checkpoints the compacted logs: a rolled segment is cleanable
// only below the recovery point, and one that still waits for its turn in Tick would otherwise miss a whole pause.
func (s *Store) cleanRound(busy bool) bool {
	if !busy {
		s.checkpointCompacted()
	}
	if s.CleanDirtiest() {
		return true
	}
	s.findTombstones()
	return false
}

// findTombstones reads the compacted logs that no pass has read since the start. It begins no further one after the
// time of a backoff, because another log may be dirty by then.
func (s *Store) findTombstones() {
	c := s.tuning.Load().clean
	pace := pacer{s: s, rate: c.Rate, began: s.c.Clock.Mono()}
	s.parts(func(p *part) {
		l, now := p.log.Load(), s.c.Clock.Mono()
		if l == nil || now < p.cleanAfter || now-pace.began > c.Every || s.ending() || IsInternalName(p.tp.Topic) {
			return
		}
		if plog.FindTombstones(l, plog.CleanIn{Now: s.calm.Wall(), Pace: pace.wait}) != nil { // told by the log
			p.cleanAfter = now + cleanAgain
		}
	})
}

func (s *Store) checkpointCompacted() {
	for _, t := range s.cat.Load().ByID {
		if t.Internal || !t.Config.Compact {
			continue
		}
		for _, p := range t.parts {
			if l := p.log.Load(); l != nil && !s.ending() {
				l.Tick(s.calm.Wall()) // ends the snapshot that an earlier roll began
				l.Tick(s.calm.Wall()) // takes one that covers the rolls since
			}
		}
	}
}

// idle waits; false: the store is ending.
func (s *Store) idle(d time.Duration) bool {
	over := make(chan struct{})
	t := s.c.Clock.AfterFunc(d, func() { close(over) })
	defer t.Stop()
	select {
	case <-s.stop:
		return false
	case <-s.sched.handover.begun:
		return false
	case <-over:
		return true
	}
}

// CleanDirtiest compacts the log that has the largest share of bytes never looked at, if one has a larger share than
// its topic allows (min.cleanable.dirty.ratio), is late (max.compaction.lag.ms) or is due for its tombstones. On a
// full disk any share will do. It returns whether it got on. One call at a time; where the clock is not simulated the
// store makes them.
func (s *Store) CleanDirtiest() bool {
	p, l := s.dirtiest()
	if l == nil || !s.mayCompact(context.Background(), p) {
		return false
	}

	pace := pacer{s: s, rate: s.tuning.Load().clean.Rate, began: s.c.Clock.Mono()}
	return s.compact(p, l, pace.wait)
}

// compact does one pass over a log, and returns whether it got on.
func (s *Store) compact(p *part, l *plog.Log, pace func(bytes int64) bool) bool {
	before := l.Dirt(s.calm.Wall())
	out, err := l.Clean(plog.CleanIn{
		Now: s.calm.Wall(), Keys: int(s.tuning.Load().clean.Bytes / clean.KeyBytes),
		Pace:    func(n int64) bool { return pace(n) && s.disks.Data.Admit(space.Compaction, int(n)) },
		Confirm: func(ctx context.Context) bool { return s.mayCompact(ctx, p) },
	})
	if err != nil { // told by the log
		p.cleanAfter = s.c.Clock.Mono() + cleanAgain
		return false
	}
	after := l.Dirt(s.calm.Wall())
	return out.FirstDirty > 0 && (after.Dirty < before.Dirty || before.Due && !after.Due)
}

// mayCompact waits until the settings are confirmed, and reports whether they let the cleaner run on a partition.
func (s *Store) mayCompact(ctx context.Context, p *part) bool {
	if s.cl != nil {
		ctx, done := s.deadline(ctx)
		defer done()
		if s.time.Freshness().Await(ctx) != nil {
			return false
		}
	}

	t := s.cat.Load().ByID[p.tp.ID]
	return t != nil && !t.Config.compactionHeld
}

// dirtiest is the log that deserves compaction most, nil: none does.
func (s *Store) dirtiest() (p *part, l *plog.Log) {
	most, wall, mono := -1.0, s.calm.Wall(), s.c.Clock.Mono()
	for _, t := range s.cat.Load().ByID {
		if t.Internal || !t.Config.Compact || t.Config.compactionHeld {
			continue // the coordinators keep theirs short themselves
		}
		for _, q := range t.parts {
			log := q.log.Load()
			if log == nil || mono < q.cleanAfter {
				continue
			}
			d := log.Dirt(wall)
			stale := t.Config.Mirror != "" && !mirrorIsCurrent(s, q, log, mono)
			if stale && !d.Late { // max.compaction.lag.ms is a promise that deleted values go
				continue
			}

			share := float64(d.Dirty) / float64(max(d.Clean+d.Dirty, 1))
			due := d.Due && (d.Dirty == 0 || t.Config.CleanRatio < 1) // a ratio of 1 holds compaction off
			due = due || d.Dirty > 0 && t.Config.CleanRatio < 1 && s.disks.Data.Full()
			if (due || d.Dirty > 0 && (share > t.Config.CleanRatio || d.Late)) && share > most {
				p, l, most = q, log, share
			}
		}
	}
	return p, l
}

// pacer keeps one call of Clean below the rate.
type pacer struct {
	s     *Store
	rate  int64 // bytes a second
	began time.Duration
	bytes int64
}

// wait returns when the bytes so far may have passed; false: the store closes.
func (p *pacer) wait(n int64) bool {
	p.bytes += n
	due := p.began + time.Duration(float64(p.bytes)/float64(p.rate)*float64(time.Second))
	if ahead := due - p.s.c.Clock.Mono(); ahead > 0 && !clock.Simulated(p.s.c.Clock) {
		return p.s.idle(ahead)
	}
	return !p.s.ending()
}
