package plog

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"sekali/internal/storage/recycle"
	"sekali/internal/storage/space"
)

// Load is shared by the logs of one device; the syncer sizes its wait by it.
type Load struct {
	Waiting atomic.Int64 // waiters of AfterDurable not yet fired
	Bytes   atomic.Int64 // written, not flushed

	Moved atomic.Bool // set by a log whose high watermark rose; whoever notes that takes it back
	Short atomic.Bool // set by a log that found no room on the disk; whoever looks after room takes it back
	// Full is set by its owner while appends are to leave the room there is to others: ErrFull. Markers and what is
	// AppendIn.Needed are written, and reserve nothing ahead.
	Full atomic.Bool
	// Roomy, if set before the first log is opened, lets appends pass Full: it reports that there is room for all. It is
	// called under Log.mu in the place of a write, and may do no more than ask the file system.
	Roomy func() bool
	// Space, if set before the first log is opened, stops appends while the disk still has space for other writes.
	Space *space.Guard
	// Spares, if set before the first log is opened, keeps the files that retention deletes for the next segments. The
	// caller settles each log's directory before it opens it, and flushes logs only by Round.Datasync.
	Spares *recycle.Pool

	// Logs, if set before the first log is opened, lists the open logs for ReleaseAhead. It must take no lock.
	Logs iter.Seq[*Log]

	ahead     atomic.Bool // a log may hold blocks ahead of its end
	releasing sync.Mutex  // after Log.mu

	turns atomic.Int64 // monotonic: the last one that turn gave out
	early atomic.Int64 // the same of earlyTurn
}

// Refuses reports whether a write that is not needed has to leave the room to others. Any goroutine may ask.
func (d *Load) Refuses() bool { return d.Full.Load() && (d.Roomy == nil || !d.Roomy()) }

// turn gives out the monotonic time from which on the caller may make a checkpoint that is in no hurry, in the order of
// asking: checkpointBurst of them at once, and then one every checkpointPace.
func (d *Load) turn(now time.Duration) time.Duration {
	return nextTurn(&d.turns, now-checkpointBurst*checkpointPace, checkpointPace)
}

// earlyTurn is turn for the checkpoints of busy logs: one every earlyPace. A log that would be due by age before its
// turn takes no place in the queue, which would otherwise grow without bound.
func (d *Load) earlyTurn(now time.Duration) time.Duration {
	if next := time.Duration(d.early.Load()) + earlyPace; next-now > checkpointAge-earlyAge {
		return next
	}
	return nextTurn(&d.early, now-earlyPace, earlyPace)
}

func nextTurn(turns *atomic.Int64, from, pace time.Duration) time.Duration {
	for {
		last := turns.Load()
		next := max(time.Duration(last), from) + pace
		if turns.CompareAndSwap(last, int64(next)) {
			return next
		}
	}
}
