package store

import (
	"time"

	"sekali/internal/clock"
)

// walQuiet is how long no round must have come before the ring is sealed. Under load each round proves the one before,
// and nothing more is written.
const walQuiet = 25 * time.Millisecond

// sealer seals the ring after the last round of a burst. It belongs to the goroutine that runs the rounds.
type sealer struct {
	y      *syncer
	due    chan struct{} // of one place: the timer has fired
	timer  clock.Timer   // nil: none runs
	rounds int64         // of the ring, when the timer was started
}

// watch starts the timer if there were rounds since the last one began. A running one is left alone, which keeps timers
// out of the commit path. Under a simulated clock Tick seals instead, so that a run can be repeated.
func (q *sealer) watch() {
	s := q.y.s
	if q.timer != nil || q.rounds == s.wal.rounds.Load() || clock.Simulated(s.c.Clock) {
		return
	}

	q.y.sealDue.Store(true)
	q.rounds = s.wal.rounds.Load()
	q.timer = s.c.Clock.AfterFunc(walQuiet, func() { q.due <- struct{}{} })
}

func (q *sealer) fired() {
	// Cleared before the rounds are read, so that a writer's own round is either seen below or wakes the syncer.
	q.y.sealDue.Store(false)
	q.timer = nil

	if q.rounds == q.y.s.wal.rounds.Load() {
		q.y.turn.Lock()
		q.y.seal()
		q.y.turn.Unlock()
		q.y.s.wal.behind.paused()
	}
	q.watch()
}

func (q *sealer) stop() {
	if q.timer != nil {
		q.timer.Stop()
	}
}

// seal is wal.Ring.Seal; under turn.
func (y *syncer) seal() {
	if r := y.s.wal.ring.Load(); r != nil {
		y.s.report("sealing the write-ahead log", r.Seal())
	}
}
