package plog

import "sekali/segment"

// VerifyRange verifies the batches from offset first up to next, as far as they lie in the segment of first and were
// not verified yet, also below the log start. It returns a *segment.DamageError for the first damage, which Damage then
// lists too. Any other error kept it from reading. Unlike Read, it never takes the log offline. Any goroutine.
func (l *Log) VerifyRange(first, next int64) error {
	defer l.rep.enterRead().leaveRead()
	return l.retryReplaced(func() error {
		if err := l.Err(); err != nil {
			return err
		}

		v := l.view.Load()
		i := v.floor(first)
		if i < 0 {
			return nil // its segment is deleted
		}

		s, err := v.pin(i)
		if err != nil {
			return err
		}
		defer s.Unpin()
		return verifyRange(s, first, next)
	})
}

func verifyRange(s *segment.Segment, first, next int64) error {
	from, err := s.Find(first)
	if err != nil {
		return err
	}

	// The first batch comes by itself, so that a long range that is still damaged costs little of a failing disk.
	if _, err := s.Verify(from, from+1); err != nil {
		return err
	}

	to, err := s.Find(next)
	if err != nil {
		return err
	}

	// Verify may stop short of damage without an error. A second call that begins there reports it.
	sound, err := s.Verify(from, to)
	if err == nil && sound < to {
		_, err = s.Verify(sound, to)
	}
	return err
}
