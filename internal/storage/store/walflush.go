package store

import (
	"math"
	"slices"
	"time"

	"sekali/internal/clock"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/wal"
)

const (
	// A checkpoint writes a piece at a time, and pauses after each. A round that meets a piece waits for it, so a piece
	// is as large as walPieceRounds of the recent rounds: a light load gets short delays, and a heavy one few flushes.
	walPieceRounds = 16
	walPieceMin    = 256 << 10
	walPieceShare  = 64 // a piece is at most this part of the ring
	walPieceMax    = 2 << 20
	walPause       = 20 * time.Millisecond
	walPausesMax   = 2 * time.Second // of one checkpoint, about

	// Files are flushed in groups, with one file for each walFileBytes of the piece, up to walAtOnce.
	walFileBytes = 32 << 10
	walAtOnce    = 64

	// walSpread is the part of the ring's free space that the rounds may use up during a checkpoint.
	walSpread = 0.75
)

// flushFiles flushes the segment files of some partitions, and returns those whose logs are down.
func (w *writeAhead) flushFiles(keys []wal.Key, pace *checkpointPace) (down []*part) {
	var parts []*part // whose write-back has begun
	var logs []*plog.Log
	flush := func() {
		inParallel(len(parts), w.s.choreWorkers(), func(i int) bool {
			if logs[i] != nil && logs[i].SyncFiles() == nil {
				parts[i] = nil // flushed; the parts that remain are down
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
		parts, logs = append(parts, p), append(logs, l)
		if len(parts) >= pace.atOnce() {
			flush()
		}
	}
	flush()
	return down
}

// checkpointPace spreads the writes of a checkpoint between the rounds. Written at once, they would keep every round
// waiting until the device has taken them all. The faster the ring fills, the sooner a pause ends, and there is none
// once walSpread of the space that the ring had at the beginning is used.
type checkpointPace struct {
	w     *writeAhead
	ring  *wal.Ring
	began wal.Usage
	piece int64 // bytes of the current piece
	rest  int64 // of those, not begun yet
	total int64 // bytes that it expects to write: the files grow meanwhile
	done  int64 // bytes whose write-back has begun
}

func (w *writeAhead) newPace(r *wal.Ring) *checkpointPace {
	u := r.Usage()
	c := &checkpointPace{w: w, ring: r, began: u, total: max(u.Used+u.Used/4, 1)}
	c.nextPiece()
	return c
}

// nextPiece sizes the next piece. It is larger than usual if the checkpoint has fallen behind the rounds.
func (c *checkpointPace) nextPiece() {
	u := c.ring.Usage()
	if !u.Open || c.w.s.closing.Load() || u.Used >= c.due(c.total) {
		c.piece = math.MaxInt64
	} else {
		usual := min(max(c.w.roundBytes.Load()*walPieceRounds, walPieceMin), walPieceMax, u.Size/walPieceShare)

		// The checkpoint keeps up if it has written as large a share of its bytes as the rounds have used of their room.
		share := float64(u.Used-c.began.Used) / float64(c.due(c.total)-c.began.Used)
		c.piece = max(usual, wal.BlockBytes, int64(share*float64(c.total))-c.done)
	}
	c.rest = c.piece
}

func (c *checkpointPace) atOnce() int {
	return int(min(max(c.piece/walFileBytes, choresAtOnce), walAtOnce))
}

// startFiles begins the write-back of a log. Before each pause it calls flush.
func (c *checkpointPace) startFiles(l *plog.Log, flush func()) {
	for from := int64(0); ; {
		to, n := l.StartFiles(from, c.rest)
		from = to
		c.done += n
		c.rest -= n
		if c.rest > 0 {
			return
		}

		flush()
		c.pause()
		c.nextPiece()
	}
}

// due is how full the ring may be by the time that so many bytes are written.
func (c *checkpointPace) due(done int64) int64 {
	share := float64(done) / float64(c.total)
	return c.began.Used + int64(share*float64(c.began.Size-c.began.Used)*walSpread)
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

	// The round that fills the ring up to resumeAt ends the pause. The ring may be there already, so early is asked
	// only after resumeAt is set.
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
