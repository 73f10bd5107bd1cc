package store

import (
	"math"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/wal"
	"sekali/plog"
)

const (
	walAtOnce = 64 // segment files whose write-back is under way

	// A checkpoint writes a share of the ring at a time, up to walPieceMax, and pauses after each piece.
	walPieceShare = 64
	walPieceMax   = 2 << 20
	walPause      = 20 * time.Millisecond
	walPausesMax  = 2 * time.Second // of one checkpoint, about

	// Each piece delays the writes that meet it. If the ring took walSlowFill to fill, the load is light, and fewer and
	// larger pieces delay fewer writes, each for longer. A heavy load is served better by small ones.
	walSlowFill   = 3 * time.Second
	walSlowPieces = 4 // that are written as one
)

// flushFiles flushes the segment files of some partitions, and returns those whose logs are down.
func (w *writeAhead) flushFiles(keys []wal.Key, pace *checkpointPace) (down []*part) {
	var parts []*part // whose write-back has begun
	var logs []*plog.Log
	flush := func() {
		inParallel(len(parts), w.s.choreWorkers(), func(i int) bool {
			if logs[i] != nil && logs[i].SyncFiles() == nil {
				parts[i] = nil
			}
			return true
		})
		down = append(down, slices.DeleteFunc(parts, func(p *part) bool { return p == nil })...)
		parts, logs = parts[:0], logs[:0]
	}
	for _, k := range keys {
		p := w.owner(k)
		if p == nil {
			continue
		}
		l := p.log.Load()
		if l != nil {
			pace.startFiles(l, flush)
		}
		if parts, logs = append(parts, p), append(logs, l); len(parts) == walAtOnce {
			flush()
		}
	}
	flush()
	return down
}

// checkpointPace spreads the writes of a checkpoint between the rounds. Written at once, they would keep every round
// waiting until the device has taken them all. The faster the ring fills, the sooner a pause ends, and there is none
// once half of the room that the ring had at the beginning is used.
type checkpointPace struct {
	w     *writeAhead
	ring  *wal.Ring
	began wal.Usage
	piece int64
	total int64 // bytes that it expects to write: the files grow meanwhile
	done  int64 // bytes whose write-back has begun
}

// newPace is for a checkpoint that begins so long after the one before.
func (w *writeAhead) newPace(r *wal.Ring, after time.Duration) *checkpointPace {
	u := r.Usage()
	piece := min(max(u.Size/walPieceShare, wal.BlockBytes), walPieceMax)
	if after >= walSlowFill {
		piece *= walSlowPieces
	}
	return &checkpointPace{w: w, ring: r, began: u, piece: piece, total: max(u.Used+u.Used/4, piece)}
}

// startFiles begins the write-back of a log. Before each pause it calls flush.
func (c *checkpointPace) startFiles(l *plog.Log, flush func()) {
	for from := int64(0); ; {
		rest := c.piece - c.done%c.piece
		if !c.early(c.done + rest) {
			rest = math.MaxInt64
		}
		to, n := l.StartFiles(from, rest)
		if from, c.done = to, c.done+n; n < rest {
			return
		}
		flush()
		c.pause()
	}
}

// due is how full the ring may be by the time that so many bytes are written.
func (c *checkpointPace) due(done int64) int64 {
	share := float64(done) / float64(c.total)
	return c.began.Used + int64(share*float64(c.began.Size-c.began.Used)/2)
}

// early reports whether the checkpoint has time for a pause after so many bytes.
func (c *checkpointPace) early(done int64) bool {
	u := c.ring.Usage()
	return u.Open && !c.w.s.closing.Load() && done < c.total && u.Used < c.due(done)
}

// pause waits until the rounds have caught up with the checkpoint, or for walPause; under a simulated clock not at all.
func (c *checkpointPace) pause() {
	w := c.w
	if clock.Simulated(w.s.c.Clock) {
		return
	}
	select {
	case <-w.resume: // meant for an earlier pause
	default:
	}
	w.resumeAt.Store(c.due(c.done))
	defer w.resumeAt.Store(0)
	if c.early(c.done) {
		clock.SleepUnless(w.s.c.Clock, min(walPause, walPausesMax/time.Duration(c.total/c.piece)), w.resume)
	}
}

// filled ends the pause of a checkpoint if the ring now holds what that waits for.
func (w *writeAhead) filled(used int64) {
	if at := w.resumeAt.Load(); at > 0 && used >= at {
		w.endPause()
	}
}

func (w *writeAhead) endPause() {
	select {
	case w.resume <- struct{}{}:
	default:
	}
}
