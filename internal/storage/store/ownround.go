package store

import (
	"slices"

	"sekali/internal/clock"
)

// FlushLazy flushes what was appended to a partition with plog.AppendIn.Lazy. A writer that has had the last commit
// rounds to itself runs this one on its own goroutine, which saves two wake-ups. Otherwise the syncer is asked, so that
// writers share a flush. Either way the outcome goes to the log's waiters.
//
// A flush cannot be given up, so this is only for a caller without a deadline. It must return before the store is
// closed.
func FlushLazy(s *Store, t *Topic, partition int32) {
	p := t.parts[partition]
	if !s.sync.ownRound(p) {
		s.sync.mark(p)
	}
}

// ownRound runs a round for a part on the caller's goroutine, and reports whether it has.
func (y *syncer) ownRound(p *part) bool {
	// A simulation decides itself when a round runs.
	if y.written || clock.Simulated(y.s.c.Clock) || !y.turn.TryLock() {
		return false
	}
	defer y.turn.Unlock()

	alone := slices.Max(y.crowds[:]) <= 1 && y.s.load.Waiting.Load() <= 1
	if !alone || !p.flag.CompareAndSwap(idle, queued) {
		return false
	}

	y.mu.Lock()
	y.queue = append(y.queue, p)
	y.mu.Unlock()

	ringRounds := y.s.wal.rounds.Load()
	y.commitQueued()

	// The syncer's goroutine has the timer that seals the ring behind the last round.
	if y.s.wal.rounds.Load() != ringRounds && !y.sealDue.Load() {
		y.kick()
	}
	return true
}
