package plog

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"sync/atomic"
	"time"

	"sekali/segment"
)

const (
	nameEvery = 2 * time.Second // between two looks at the name of the active segment

	// A client that meets a bad batch fetches it again. Several consumers of one log ask for the same offsets too, so
	// only the third read of an offset is verified, and for each cursor only one in a second.
	againReads = 3

	// ageEvery is the least time for which a committed batch is taken to be served from memory.
	ageEvery = time.Minute
)

// ErrEpochInDoubt is the cause of a CorruptError whose End lies in the last batch of a replica. The batch passes its
// checksum, which does not cover the leader epoch, and only another replica can tell whether that epoch is right.
var ErrEpochInDoubt = errors.New("plog: the leader epoch of the last batch is in doubt")

var errVanished = errors.New("the file was removed while the log was open")

// wariness is the state of the checks that find faults in files which the log has no other reason to look at.
type wariness struct {
	cursors [16]cursor
	aged    atomic.Int64 // the batches below this offset were committed at least ageEvery ago

	// The holder of Log.chore owns the rest.
	ageing struct { // the next value of aged, and when it was the high watermark
		high int64
		at   time.Duration
	}
	named  time.Duration // monotonic: when the active segment was last seen to have its name
	newest struct {      // the latest result of newestTime
		of       *segment.Segment
		size, ms int64
	}
}

// cursor follows one reader of a log, or several that read the same offsets. Readers do not say who they are, so a read
// moves the nearest cursor at or below its offset. A reader that advances thus keeps moving its own cursor, and leaves
// alone that of a reader which is stuck further back. A race between reads can only miscount.
type cursor struct {
	from     atomic.Int64
	reads    atomic.Int32 // at that offset
	verified atomic.Int32 // the second of the monotonic clock, counted from 1, in which a read was last verified
}

// cursorFor returns the nearest cursor at or below an offset, or else the highest.
func (w *wariness) cursorFor(from int64) *cursor {
	best, least := 0, uint64(math.MaxUint64)
	for i := range w.cursors {
		// For a cursor above the offset the distance wraps around, and is least for the highest.
		if distance := uint64(from - w.cursors[i].from.Load()); distance < least {
			best, least = i, distance
		}
	}
	return &w.cursors[best]
}

func (l *Log) pathOf(s *segment.Segment) string {
	return path.Join(l.o.Dir, segment.Name(s.ID().Base, segment.LogSuffix))
}

// askedAgain counts a read, and reports whether it is to be verified as one that a client repeats.
func (l *Log) askedAgain(from int64) bool {
	if from >= l.lim.high.Load() {
		return false
	}

	c := l.wary.cursorFor(from)
	if c.from.Swap(from) != from {
		c.reads.Store(0)
	}
	if c.reads.Add(1) < againReads {
		return false
	}

	second := int32(l.o.Clock.Mono()/time.Second) + 1
	return c.verified.Swap(second) != second
}

// Aged reports whether the batch at an offset was committed more than a minute or two ago. A read may then get it from
// the disk, where it can have been damaged since it was last verified.
func (l *Log) Aged(offset int64) bool { return offset < l.wary.aged.Load() }

// tickAge moves the border of Aged; chore is held.
func (l *Log) tickAge() {
	if now, next := l.o.Clock.Mono(), &l.wary.ageing; now-next.at >= ageEvery {
		l.wary.aged.Store(next.high)
		next.high, next.at = l.lim.high.Load(), now
	}
}

// checkActiveName is checkNames for the segment that takes the appends, if it is due; chore is held.
func (l *Log) checkActiveName() {
	if now, segs := l.o.Clock.Mono(), l.view.Load().segs; now-l.wary.named >= nameEvery {
		l.wary.named = now
		l.checkNames(segs[len(segs)-1:])
	}
}

// checkNames takes the log offline if the file of a segment is gone: an open descriptor goes on taking writes and
// flushes that no start would find. chore is held.
func (l *Log) checkNames(segs []*segment.Segment) {
	for _, s := range segs {
		if _, err := l.o.FS.Stat(l.pathOf(s)); errors.Is(err, fs.ErrNotExist) && l.down.Load() == nil {
			_ = l.fail("scrub", &segment.CorruptError{Path: l.pathOf(s), Err: errVanished})
		}
	}
}

// newestTime is the largest timestamp of a segment by its batches, or -1 if they cannot be read. All followers adopt
// what a leader's retention decides, and a time index that has lost its end names too early a time. chore is held.
func (l *Log) newestTime(s *segment.Segment) int64 {
	known, size := &l.wary.newest, s.Size()
	if known.of == s && known.size == size {
		return known.ms
	}

	pinned(s)
	defer s.Unpin()
	ms, holder := s.MaxTime()
	pos, err := s.Find(holder)
	w := l.walk(s, size)
	defer w.close()
	for err == nil && pos < size {
		h, next, bad := w.header(pos)
		if _, err = s.Verify(pos, pos+1); bad != nil {
			return -1
		}
		pos = next
		if h.Count() > 0 {
			ms = max(ms, h.MaxTime())
		}
	}
	if err != nil {
		return -1
	}

	known.of, known.size = s, size
	known.ms = ms
	return ms
}

// lastEpoch is the leader epoch that Open found in the last batch, where the epoch checkpoint does not confirm it.
type lastEpoch struct {
	epochStart
	end          int64
	filed        int32 // what the checkpoint says; -1: nothing
	contradicted bool  // the checkpoint had to know it
}

// noteLastEpoch keeps the epoch of a replica's last batch for CheckLastEpoch, unless the epoch checkpoint confirms it.
func (l *Log) noteLastEpoch(r *recovery) {
	end, list := l.end.Load(), *l.epochs.Load()
	if l.rep == nil || len(list) == 0 || end == l.lim.start.Load() {
		return
	}

	last := &lastEpoch{epochStart: list[len(list)-1], end: end, filed: noEpoch}
	if filed := cutEpochs(r.filed, 0, end); len(filed) > 0 {
		last.filed = filed[len(filed)-1].epoch
		last.contradicted = end <= r.o.Recovery || last.filed > last.epoch
	}
	if last.filed != last.epoch {
		l.rep.last.Store(last)
	}
}

// CheckLastEpoch takes a replica offline with ErrEpochInDoubt if the last epoch that Open found rests on one batch, and
// either the epoch checkpoint contradicts it or it lies above the partition's latest. Only the first call looks.
func (l *Log) CheckLastEpoch(latest int32) {
	if l.rep == nil {
		return
	}
	last := l.rep.last.Swap(nil)
	if last == nil || last.end != l.end.Load() || (!last.contradicted && last.epoch <= latest) {
		return
	}

	defer l.rep.enterRead().leaveRead()
	_, _, s := l.pin(last.end - 1)
	if s == nil {
		return
	}
	defer s.Unpin()

	pos, err := s.Find(last.end - 1)
	first, _ := s.Find(last.start)
	restsOnOneBatch := first == pos && last.start >= s.ID().Base
	if err != nil || last.filed > last.epoch || restsOnOneBatch {
		_ = l.fail("leader epoch", &CorruptError{
			Dir: l.o.Dir, End: last.end - 1, Mark: l.lim.high.Load(), Path: l.pathOf(s), Pos: pos, Err: ErrEpochInDoubt,
			HelpCommand: "sekali cluster status",
		})
	}
}
