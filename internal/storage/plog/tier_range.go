package plog

import (
	"errors"
	"io"
	"math"

	"sekali/batch"
	"sekali/index"
	"sekali/internal/base/retention"
	ckpt "sekali/internal/storage/checkpoint"
	"sekali/segment"
)

// Survey is what an uploader must know of a log.
type Survey struct {
	Start    int64 // the local start
	Ready    int64 // everything below is stable and durable (B1)
	Keep     int64 // retention must not pass it, for the sake of open transactions and message ids
	Segments []SegmentInfo
	Ages     retention.Ages // judges the Written of segments and objects
}

// SegmentInfo describes a segment with the offsets [Base, Next).
type SegmentInfo struct {
	Base, Next, Size int64
	Written          int64 // the wall time from which retention counts
	Sealed           bool  // it takes no more appends
}

// Survey lists the segments that reach above the local start; now is wall milliseconds. It waits for a deletion that
// began before tiering was turned on.
func (t Tier) Survey(now int64) Survey {
	l := t.l
	l.chore.Lock()
	defer l.chore.Unlock()

	l.marks.Lock()
	out := Survey{Start: l.lim.start.Load(), Ready: t.ready(), Keep: l.belowIDs(l.lim.stable.Load())}
	l.marks.Unlock()
	out.Keep, out.Ages = min(out.Keep, out.Ready), l.ages(now)
	if l.Err() != nil {
		return out
	}

	v, c := l.view.Load(), l.config()
	for i := max(v.floor(out.Start), 0); i < len(v.segs); i++ {
		s := v.segs[i]
		next := v.next(i, s.NextOffset()) // before the time, which must cover it
		largest, _ := s.MaxTime()
		written := out.Ages.CountsFrom(largest, l.arrived(s, out.Ages))
		if l.rep != nil && out.Ages.Outlived(written, c.RetainMs) { // the time index may have lost its end
			written = out.Ages.CountsFrom(l.newestTime(s), written)
		}
		out.Segments = append(out.Segments, SegmentInfo{s.ID().Base, next, s.Size(), written, i+1 < len(v.segs)})
	}
	return out
}

func (t Tier) ready() int64 {
	return max(min(t.l.lim.stable.Load(), t.l.Durable()), t.l.lim.start.Load())
}

// BytesFrom returns the size of the local batches from the one that holds an offset to the end.
func (t Tier) BytesFrom(offset int64) (n int64, err error) {
	defer t.l.rep.enterRead().leaveRead()
	v, i, first := t.l.pin(offset)
	if first == nil {
		return 0, t.l.Err()
	}
	defer first.Unpin()

	var pos int64
	if offset > first.ID().Base {
		pos, err = first.Find(offset)
	}
	for _, s := range v.segs[i:] {
		n += s.Size()
	}
	return n - pos, err
}

// Range is the batches with the offsets [From, Next) of one segment, which stays readable until Release. The first
// batch may begin below From, and a log that was once compacted has holes.
type Range struct {
	From, Next int64
	Size       int64
	Aborted    []index.AbortedTxn // all that overlap it, wherever their markers are (B2)
	Epochs     []ckpt.Epoch

	l   *Log
	s   *segment.Segment
	pos int64
}

// Pin returns the range from an offset to the end of its segment. The error is ErrRange unless the offset is local,
// and the segment is sealed and ends at or below Survey.Ready.
func (t Tier) Pin(from int64) (r *Range, err error) {
	defer t.l.rep.enterRead().leaveRead()
	err = t.l.retryReplaced(func() error {
		r, err = t.pinOnce(from)
		return err
	})
	return r, err
}

func (t Tier) pinOnce(from int64) (*Range, error) {
	l, ready := t.l, t.ready() // before the view, which then has every marker that decides what is ready
	v, i, s := l.pin(from)
	if s == nil {
		return nil, l.Err()
	}

	r := &Range{From: from, Next: v.next(i, math.MaxInt64), l: l, s: s}
	err := ErrRange
	if r.Next <= ready {
		err = r.describe(v)
	}
	if from < l.lim.start.Load() { // last, since the epochs go with the start
		err = ErrRange
	}
	if err != nil {
		r.Release()
		return nil, err
	}
	return r, nil
}

func (r *Range) describe(v *view) (err error) {
	l := r.l
	if _, damaged := r.s.Unverified(); damaged == 0 {
		l.doubt(r.s) // the copy will be all that is left
	}
	r.pos, err = r.s.Find(r.From)
	if err != nil {
		return err
	}

	for _, e := range cutEpochs(*l.epochs.Load(), r.From, r.Next) {
		r.Epochs = append(r.Epochs, ckpt.Epoch{Epoch: e.epoch, Start: e.start})
	}

	var found Fetch
	err = v.aborted(r.From, r.Next, &found)
	r.Size, r.Aborted = r.s.Size()-r.pos, found.Aborted
	return errors.Join(err, l.Err())
}

// Batches calls fn with each batch, verified, which is valid until fn returns.
func (r *Range) Batches(fn func(batch.View) error) error {
	reader := segment.NewReader(r.s, r.s.ID().Base, r.pos+r.Size)
	reader.Pos = r.pos
	reader.Holes, reader.Epoch = math.MaxInt64, math.MinInt32

	for reader.Pos < r.pos+r.Size {
		pos, gate := reader.Pos, r.l.rep.enterRead()
		v, err := r.l.lists.next(r.s, reader)
		gate.leaveRead()
		if err != nil {
			return &segment.CorruptError{Path: r.l.pathOf(r.s), Pos: pos, Err: err}
		}
		if err := fn(v); err != nil {
			return err
		}
	}
	return r.l.Err() // the files of a log that is down may have been changed
}

// ReadAt reads the bytes of the range without verifying them.
func (r *Range) ReadAt(p []byte, pos int64) (int, error) {
	defer r.l.rep.enterRead().leaveRead()
	return io.NewSectionReader(r.s, r.pos, r.Size).ReadAt(p, pos)
}

// Release ends the use of the range. It is called once.
func (r *Range) Release() { r.s.Unpin() }
