package plog

import (
	"errors"
	"fmt"
	"math"

	"sekali/batch"
)

var errFollowAhead = errors.New("leader epoch above the one that is followed")

// Replicate appends whole batches as the leader of an epoch stored them, with one write for each segment that they
// reach. All of raw is checked first: if anything is wrong with it (ErrFollow), nothing is stored. After ErrFull some
// of its first batches may be. Other errors: ErrNotFollower, and those of Log.Err.
func (l *Log) Replicate(epoch int32, raw []byte) error {
	markers, invalid := checkRun(epoch, raw)
	touch := l.touch()
	d, now, err := l.lockWithIDs(func() error { return l.lockFollower(epoch) })
	if err != nil {
		return err
	}

	before, err := l.end.Load(), invalid
	if err == nil && len(raw) > 0 {
		err = l.replicateRun(raw, markers, touch)
	}
	end := l.end.Load()
	wrote := end != before

	l.unlockWithIDs(d, func() {
		if wrote {
			d.follow(raw, end, now)
		}
	})
	if wrote {
		l.rep.dirty()
	}
	return err
}

// checkRun checks the batches of raw, each by itself and against the one before it. markers: there is nothing else.
func checkRun(epoch int32, raw []byte) (markers bool, err error) {
	markers = true
	for last := batch.View(nil); len(raw) > 0; {
		var v batch.View
		if v, raw, err = batch.Next(raw); err == nil {
			err = checkReplicated(epoch, v)
		}
		if err == nil && last != nil {
			err = continues(v, last.LastOffset()+1, last.LeaderEpoch())
		}
		if err != nil {
			return false, fmt.Errorf("%w: %w", ErrFollow, err)
		}
		last = v
		markers = markers && v.Attrs().Control()
	}
	return markers, nil
}

// checkReplicated checks what recovery would check of a batch.
func checkReplicated(epoch int32, v batch.View) error {
	if _, err := v.Validate(batch.Limits{}); err != nil {
		return err
	}
	if v.LeaderEpoch() > epoch {
		return fmt.Errorf("%w: %d", errFollowAhead, v.LeaderEpoch())
	}
	if v.BaseOffset() >= math.MaxInt64-int64(v.LastOffsetDelta()) {
		return fmt.Errorf("%w %d is too large", errFollowBase, v.BaseOffset())
	}
	if v.Attrs().Control() {
		if _, err := batch.ParseMarker(v); err != nil && !errors.Is(err, batch.ErrNoMarker) {
			return err
		}
	}
	return nil
}

// continues checks that a batch begins at the end of a log whose last batch has the given epoch.
func continues(v batch.View, end int64, epoch int32) error {
	if v.BaseOffset() != end {
		return fmt.Errorf("%w %d, expected %d", errFollowBase, v.BaseOffset(), end)
	}
	if v.LeaderEpoch() < max(epoch, 0) {
		return fmt.Errorf("%w: %d after %d", errFollowEpoch, v.LeaderEpoch(), epoch)
	}
	return nil
}

// replicateRun writes batches that checkRun has passed; under mu. needed: they may use the room kept on a full disk.
func (l *Log) replicateRun(raw []byte, needed bool, touch int64) error {
	defer func() {
		clear(l.run) // the batches lie in the caller's memory
		l.run = l.run[:0]
	}()
	for rest := raw; len(rest) > 0; {
		var v batch.View
		v, rest, _ = batch.Next(rest)
		l.run = append(l.run, v)
	}

	if err := continues(l.run[0], l.end.Load(), l.lastBatchEpoch()); err != nil {
		return fmt.Errorf("%w: %w", ErrFollow, err)
	}
	if !needed && !l.mayCopy(len(raw)) {
		return ErrFull
	}

	for vs := l.run; len(vs) > 0; {
		n := l.active.FitsAll(vs)
		if n == 0 || l.outgrown() {
			if err := l.roll(vs[0]); err != nil {
				return err
			}
			n = max(l.active.FitsAll(vs), 1)
		}

		pos := l.active.Size()
		l.active.Exact(l.o.Load.tight())
		size, err := l.active.AppendRun(raw, vs[:n])
		if err != nil {
			return l.writeFailed("append", err)
		}

		for _, v := range vs[:n] {
			l.replicated(v, pos, touch)
			pos += int64(len(v))
		}
		raw, vs = raw[size:], vs[n:]
	}
	return nil
}

// replicated takes a leader's batch that is in the active segment into the state that follows from it; under mu.
func (l *Log) replicated(v batch.View, pos, touch int64) {
	if v.LeaderEpoch() > l.lastBatchEpoch() {
		l.follow(v.LeaderEpoch(), v.BaseOffset())
	}

	stale, err := takeIn(l.pids, l.active, pos, v, touch)
	if err == nil && stale {
		err = errStale
	}
	if err != nil {
		l.late.put("replicate", err)
	}

	time := v.MaxTime()
	if int64(v.Count()) <= int64(v.LastOffsetDelta()) || IsSeal(v) {
		l.foreignEnd.Store(v.LastOffset() + 1)
		if v.Count() == 0 {
			time = -1
		}
	}
	l.wrote(v, v.LastOffset(), time)
}

// FollowStart notes the log start of the leader of the epoch that the log follows. The own start goes there, but no
// further than the own high watermark, with the next Tick or StoreStart; due reports whether that would move it now.
func (l *Log) FollowStart(epoch int32, start int64) (due bool) {
	if l.rep == nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.rep.role.Load().follows(epoch) {
		return false
	}
	l.rep.leaderStart = max(l.rep.leaderStart, start)
	return l.followedStart() > l.lim.start.Load()
}

// StoreStart raises a follower's log start as far as FollowStart allows, and returns when that is durable. Errors:
// those of DeleteBefore.
func (l *Log) StoreStart() error {
	if l.rep == nil {
		return nil
	}
	l.mu.Lock()
	start := l.followedStart()
	l.mu.Unlock()
	return l.deleteBefore(start, true)
}

// followedStart is the log start that a follower should have; under mu.
func (l *Log) followedStart() int64 { return min(l.rep.leaderStart, l.lim.high.Load()) }
