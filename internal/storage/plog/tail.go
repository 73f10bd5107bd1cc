package plog

import (
	"errors"

	"sekali/batch"
	"sekali/segment"
)

// ReadTail reads for a follower of the epoch that the log leads: whole batches from an offset up to the end of the log,
// flushed or not, at least one and otherwise at most bytesMax bytes. next is the offset behind them. out.Parts are
// copies, so that a truncation never waits for their release. Errors: ErrNotLeader, ErrSparse, and those of Read; out
// is empty then.
func (l *Log) ReadTail(epoch int32, from int64, bytesMax int, out *Fetch) (next int64, err error) {
	defer l.rep.enterRead().leaveRead()
	in := ReadIn{From: from, BytesMax: bytesMax, AtLeast1: true, Copy: true, forFollower: true}
	if err = l.readTail(epoch, &in, out); err != nil && l.distrust(err) {
		err = l.readTail(epoch, &in, out)
	}

	switch {
	case errors.Is(err, ErrNotLeader):
	case from < l.DenseFrom(): // tested last: compaction raises it before it publishes a segment
		err = ErrSparse
	case err != nil:
		err = l.readFailed(err)
	default:
		next, err = l.tailEnd(from, out)
	}
	if err != nil {
		out.Release()
		return from, err
	}
	return next, nil
}

func (l *Log) readTail(epoch int32, in *ReadIn, out *Fetch) error {
	return l.retryReplaced(func() error { return l.readTailOnce(epoch, in, out) })
}

// written returns the view, and the end of the log in it; under mu.
func (l *Log) written() (*view, spot) {
	return l.view.Load(), spot{offset: l.end.Load(), base: l.active.ID().Base, pos: l.active.Size()}
}

func (l *Log) readTailOnce(epoch int32, in *ReadIn, out *Fetch) error {
	out.Release()
	if err := l.lockLeader(epoch); err != nil {
		return err
	}
	v, end := l.written()
	out.Start = l.lim.start.Load()
	out.Stable, out.High = l.lim.stable.Load(), l.lim.high.Load()
	l.mu.Unlock()

	if in.From < out.Start || in.From > end.offset {
		return ErrRange
	}
	if in.From == end.offset {
		return nil
	}
	_, err := l.collect(v, in, in.From, end, out)
	return err
}

// tailEnd returns the offset behind the batches in out, and verifies them. Reads trust what this process has written to
// the active segment, but a follower would reject a damaged batch for ever, and nobody would know why.
func (l *Log) tailEnd(from int64, out *Fetch) (next int64, err error) {
	next = from
	for _, part := range out.Parts {
		for len(part) > 0 {
			var v batch.View
			if v, part, err = batch.Next(part); err == nil {
				_, err = v.Validate(batch.Limits{})
			}
			if err == nil && (v.BaseOffset() > next || v.LastOffset() < next) {
				err = segment.ErrBase
			}
			if err != nil {
				return from, l.damagedAt(next, err)
			}
			next = v.LastOffset() + 1
		}
	}
	return next, nil
}

// damagedAt reports that the batch at an offset failed its checks, and returns the error.
func (l *Log) damagedAt(offset int64, cause error) error {
	_, _, s := l.pin(offset)
	if s == nil {
		return l.Err()
	}
	defer s.Unpin()

	l.doubt(s)
	pos, err := s.Find(offset)
	if e, ok := errors.AsType[*segment.DamageError](err); ok { // reported by the segment
		return &segment.CorruptError{Path: e.Path, Pos: e.Pos, Err: e}
	}

	if err == nil {
		err = &segment.CorruptError{Path: l.pathOf(s), Pos: pos, Err: cause}
	}
	l.fault("read", err)
	return err
}
