package plog

import (
	"errors"

	"sekali/segment"
)

// Tick does the housekeeping of one log; now is wall milliseconds. It is called about once a second, one call at a time
// or not, and may take a few flushes of small files: expiry of producers, roll by age, completion of rolled segments,
// snapshot and recovery point, retention.
func (l *Log) Tick(now int64) {
	l.chore.Lock()
	defer l.chore.Unlock()
	if l.down.Load() != nil {
		l.spares.Close()
		return
	}
	l.tickBuffered()
	l.tickAge()
	if l.checkActiveName(); l.down.Load() != nil {
		return
	}
	l.expire()
	l.inheritAge(now)
	l.rollByAge(now)
	l.rollForSpace()
	l.rollTrimmed()
	Tiered(l).tick(now)
	l.checkpoint()
	l.tickIDs(now)
	_ = l.StoreStart() // a failure was reported, and the next Tick tries again
	if l.down.Load() == nil {
		l.retain(now)
		l.lists.tick()
	}
	if l.down.Load() == nil && l.spares.Tick() {
		l.mu.Lock()
		l.rollIdle()
		l.unlock()
	}
}

// expire forgets idle producers, a piece at a time, and tells of those the cap has pushed out.
func (l *Log) expire() {
	l.mu.Lock()
	l.ck.aging = l.ck.aging || l.pids.Len() > 0
	touch := l.touch()
	if l.o.ProducerExpire != nil {
		l.pids.SetExpireAfter(confirmedExpiry(&l.o))
	}
	l.pids.Expire(touch, expireBudget)
	n, early := l.pids.Evicted()
	l.mu.Unlock()
	if n > 0 {
		l.o.Events.Evicted(n, early)
	}
}

// rollByAge rolls an active segment that is older than segment.ms by the monotonic clock of this process. Record times
// decide on append (Fits); here they must not, or records from the past would roll at every call.
func (l *Log) rollByAge(now int64) {
	l.mu.Lock()
	age := (l.o.Clock.Mono() - l.born).Milliseconds() // a segment.ms that means never is no Duration
	if l.cfg.SegmentMs > 0 && age > l.cfg.SegmentMs && l.active.Size() > 0 {
		l.rollIdle()
	}
	l.unlock()
}

// rollIdle rolls outside an append; under mu. The error, if any, was told by roll.
func (l *Log) rollIdle() {
	if l.down.Load() == nil && l.roll(nil) == nil {
		l.todo.any, l.todo.dirty = true, true
	}
}

// retain removes segments from the front: those below the log start, then by size, then by time (spec: on disk, 9).
// The new log start is durable before a file goes. Segments go only below the recovery point: the snapshot it vouches
// for is all that is left of their producers. They go only below the stable offset, too: a transaction that commits
// later must not have lost its first records.
func (l *Log) retain(now int64) {
	asOf := l.o.Freshness.AsOf()
	settings := l.config()
	cfg := localRetention(settings)
	cfg.Delete = cfg.Delete && l.leading() // a follower removes only what lies below its leader's log start
	segs := l.view.Load().segs
	start, stable := l.lim.start.Load(), min(l.belowIDs(l.lim.stable.Load()), Tiered(l).ceiling(&cfg))
	n, total := 0, l.Size()
	for n < min(len(segs), 2*dropMax) { // this call's share, and the next one's for the verdict
		next := segs[n].NextOffset()
		if next > stable || segs[n].Size() == 0 || !l.expired(&cfg, segs[n], next, start, total, now) {
			break
		}
		total -= segs[n].Size()
		n++
	}
	expired := segs[:n]
	n = unheld(l, &cfg, start, expired)
	n = Tiered(l).released(&cfg, segs[:n])
	n = min(l.verdict.confirmed(l.o.Freshness, asOf, &cfg, start, segs[:n]), dropMax)
	if n == 0 {
		return
	}
	base := min(segs[n-1].NextOffset(), stable)
	if n == len(segs) {
		// All of it must go: an empty segment remains, after which the snapshot of its base makes them removable.
		l.mu.Lock()
		l.rollIdle()
		l.unlock()
	}
	if base > l.ck.recovery {
		if l.SyncFiles() != nil { // or the recovery point, and a full disk, would wait for the write-ahead log's checkpoint
			return
		}
		l.mu.Lock()
		l.ck.wanted = true
		l.mu.Unlock()
		for n > 0 && segs[n-1].NextOffset() > l.ck.recovery {
			n--
		}
	}
	if n > 0 && n < len(segs) {
		end := segs[n].ID().Base

		// The announcement may wait for seconds, in which a longer retention or a hold can be acknowledged.
		if l.announceDeletion(end) && (l.config() != settings || unheld(l, &cfg, start, expired) < n) {
			return
		}

		newest, _ := segs[n-1].MaxTime()
		l.drop(segs[:n], end)
		if !cfg.Tier.On && start < end && end <= l.lim.start.Load() {
			l.o.Events.Retired(start, end, newest, &cfg)
		}
	}
}

// announceDeletion runs Events.Deleting if it applies, and reports whether it did.
func (l *Log) announceDeletion(below int64) bool {
	if below <= l.lim.start.Load() || !l.leading() || l.config().Tier.On {
		return false
	}

	l.o.Events.Deleting(l, below)
	return true
}

// expired reports whether a segment at the front, total bytes before the end, must go.
func (l *Log) expired(cfg *Config, s *segment.Segment, next, start, total, now int64) bool {
	if next <= start {
		return true
	}
	if !cfg.Delete || cfg.Mirror != "" {
		return false
	}
	if cfg.RetainBytes >= 0 && total-cfg.RetainBytes >= s.Size() {
		return true
	}
	largest, _ := s.MaxTime()
	return l.outlived(s, largest, cfg.RetainMs, now) && (l.rep == nil || l.outlived(s, l.newestTime(s), cfg.RetainMs, now))
}

// drop removes segments from the front, up to the base offset of the first that stays.
func (l *Log) drop(gone []*segment.Segment, base int64) {
	if l.deleteAsLeader(base) != nil || l.persistPoint() != nil {
		return // told by persist; the next call tries again
	}
	l.mu.Lock()
	if l.down.Load() != nil {
		l.mu.Unlock()
		return
	}
	l.setSegs(without(l.segs, gone))
	l.unsealed = without(l.unsealed, gone)
	unsynced := without(l.unsynced, gone) // rolled with every byte durable, and no round since
	l.owed -= len(l.unsynced) - len(unsynced)
	l.unsynced = unsynced
	l.mu.Unlock()
	l.spares.Expire(base)
	for _, s := range gone {
		s.Retire(true)
	}
	l.pruneSnapshots()
}

// DeleteBefore raises the log start to offset, at most to the high watermark, and returns when the new start is
// durable; segments below it go later. An offset at or below the present start changes nothing. Errors: ErrRange,
// ErrOffline, ErrClosed, ErrDeleted, or that of Persist, after which the new start may still come true at a restart.
// A replicated log must lead (ErrNotLeader). A tiered one stops at the tier end (ErrNotTiered).
func (l *Log) DeleteBefore(offset int64) error {
	l.announceDeletion(offset)
	return l.deleteAsLeader(offset)
}

func (l *Log) deleteAsLeader(offset int64) error {
	if !l.leading() && l.down.Load() == nil && offset > l.lim.start.Load() {
		return ErrNotLeader
	}
	return l.deleteBefore(offset, false)
}

// deleteBefore trusts a leader's start (followed), which may be ahead of the tier end that this node knows.
func (l *Log) deleteBefore(offset int64, followed bool) error {
	l.marks.Lock()
	defer l.marks.Unlock()
	if d := l.down.Load(); d != nil {
		return d.err
	}
	if offset < 0 || offset > l.lim.high.Load() {
		return ErrRange
	}
	if offset <= l.lim.start.Load() {
		return nil
	}
	if cfg := l.config(); !followed && offset > Tiered(l).ceiling(&cfg) {
		return ErrNotTiered
	}
	if err := l.flushBelow(offset); err != nil {
		return err
	}
	// A full disk must not prevent what frees it. The file may wait: no segment goes before the recovery point passes it.
	if err := l.saveEpochs(offset); err != nil && !errors.Is(err, ErrFull) {
		return err
	}
	if err := l.persistLocked(MarkStart, offset); err != nil {
		return err
	}
	l.mu.Lock()
	l.raiseStart(offset)
	l.changed(Started)
	l.unlock()
	l.cutEpochHead(offset)
	l.forgetIDsBelow(offset)
	return nil
}

// Flush makes everything below offset durable, in written mode too, and returns then; the offsets that are shown do not
// move. Errors: ErrOffline, ErrClosed, ErrDeleted.
func (l *Log) Flush(offset int64) error {
	l.marks.Lock()
	defer l.marks.Unlock()
	if d := l.down.Load(); d != nil {
		return d.err
	}
	return l.flushBelow(offset)
}

// flushBelow makes everything below an offset durable, so that no log start lies above the durable end: a start could
// not tell what is missing there, and the producers of what is gone would be forgotten. Only written mode shows what is
// not flushed. The durable end itself moves with the next round.
func (l *Log) flushBelow(offset int64) error {
	defer l.rep.enterRead().leaveRead()
	l.mu.Lock()
	var late []*segment.Segment
	if offset > l.durable {
		for _, s := range l.segs {
			if s.NextOffset() > l.durable && s.ID().Base < offset {
				pinned(s)
				late = append(late, s)
			}
		}
	}
	l.mu.Unlock()
	if late == nil {
		return nil
	}
	err := l.o.FS.SyncDir(l.o.Dir)
	for _, s := range late {
		if err == nil {
			err = s.Sync()
		}
		s.Unpin()
	}
	if err != nil {
		return l.fail("flush", err)
	}
	return nil
}

// StartsBefore reports whether the log starts in a rolled segment whose timestamps all lie before a date.
func StartsBefore(l *Log, date int64) bool {
	v := l.view.Load()
	i := max(v.floor(l.lim.start.Load()), 0)
	newest, _ := v.segs[i].MaxTime()
	return i+1 < len(v.segs) && newest < date
}
