package plog

import (
	"errors"
	"path"
	"slices"

	"sekali/batch"
	"sekali/segment"
)

// VerifyAnew has all that the log holds now verified before it is served, again if it was. What this process writes
// afterwards counts as verified until the next call. Any goroutine.
func (l *Log) VerifyAnew() {
	defer l.rep.enterRead().leaveRead()
	for _, s := range l.view.Load().segs {
		l.doubt(s)
	}
	l.doubtRuns()
}

// doubt has all of a segment verified anew; mu is free, and truncations are kept away.
func (l *Log) doubt(s *segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.DoubtAll(l.known())
}

func (l *Log) known() segment.Known {
	return segment.Known{Holes: l.holes.Load(), Epoch: l.EpochAt, Keep: l.rep != nil}
}

// distrust has a segment verified anew in which a reader met damage that the first look did not show, and reports
// whether the reader should try again: then it is told how far the damage goes. Only a replica, which can be healed,
// goes on after such damage in its active segment.
func (l *Log) distrust(err error) bool {
	c, ok := errors.AsType[*segment.CorruptError](err)
	if !ok {
		return false
	}
	for _, s := range l.view.Load().segs {
		if (s.Sealed() || l.rep != nil) && path.Base(c.Path) == segment.Name(s.ID().Base, segment.LogSuffix) {
			l.doubt(s)
			return true
		}
	}
	return false
}

// damaged reports whether an error is about stored batches that fail their checks, while the log serves all others.
func damaged(err error) bool {
	_, yes := errors.AsType[*segment.DamageError](err)
	return yes
}

// nextVerified reads the next batch of a pinned segment as a reader would be given it. That its checksum is right is
// not enough where it is copied: base offset and leader epoch lie outside.
func nextVerified(s *segment.Segment, r *segment.Reader) (batch.View, error) {
	if _, err := s.Verify(r.Pos, r.Pos+1); err != nil {
		return nil, err
	}
	return r.Read()
}

// Scrub verifies what nobody has read since the start, and tries again what the disk could not read, the oldest first,
// a piece at a time. One call at a time. Damage is told to Events (Fault, with a *segment.DamageError). pace is told of
// the bytes of each piece and may wait; false ends the call. It runs beside everything else; a segment that goes
// meanwhile is passed over. An error kept it from reading: what is left is done by the next call.
//
// It begins with the segment that holds offset. base is the base offset of a piece's segment.
func (l *Log) Scrub(offset int64, pace func(base, bytes int64) bool) (errs error) {
	if l.rep != nil {
		l.chore.Lock()
		l.checkNames(l.view.Load().segs)
		l.chore.Unlock()
	}
	segs := l.view.Load().segs
	for len(segs) > 1 && segs[1].ID().Base <= offset {
		segs = segs[1:]
	}
	for _, s := range segs {
		gate := l.rep.enterRead()
		s.Retry()
		gate.leaveRead()
		verified := false
		for n := int64(1); n > 0; {
			var err error
			n, err = l.verifyNext(s)
			if err != nil {
				errs = errors.Join(errs, err)
				break
			}
			if verified = verified || n > 0; n > 0 && !pace(s.ID().Base, n) {
				return errs
			}
		}
		n, err := l.lists.scrub(s, verified)
		if errs = errors.Join(errs, err); n > 0 && !pace(s.ID().Base, n) {
			return errs
		}
	}

	l.scrubRuns(func(n int64) bool { return pace(segs[len(segs)-1].ID().Base, n) })
	return errs
}

// verifyNext verifies the next piece of a segment, and returns its bytes. A segment that a truncation has removed has
// none: its leader epochs are no longer the log's, and would pass for damage.
func (l *Log) verifyNext(s *segment.Segment) (int64, error) {
	defer l.rep.enterRead().leaveRead()
	if l.down.Load() != nil || !slices.Contains(l.view.Load().segs, s) || !s.TryPin() {
		return 0, nil
	}
	defer s.Unpin()

	return s.VerifyNext()
}

// Unverified tells about how many bytes were not verified yet since the start, and how many were found damaged.
func (l *Log) Unverified() (unverified, damaged int64) {
	for _, s := range l.view.Load().segs {
		u, d := s.Unverified()
		unverified, damaged = unverified+u, damaged+d
	}
	return unverified, damaged
}
