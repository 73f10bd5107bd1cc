package segment

import (
	"errors"
	"io"

	"sekali/batch"
)

// ErrUndecided lies below the *CorruptError of a recovery with Scan.KeepTail that has found a bad batch above the mark.
// Only another replica can tell whether the batch was acknowledged.
var ErrUndecided = errors.New("a recent batch is torn or damaged")

// mayBeAcknowledged reports whether the bytes from a bad batch on are more than the beginning of one interrupted write.
func mayBeAcknowledged(f io.ReaderAt, base, pos, size int64) (bool, error) {
	if whole, sure, err := wholeBatches(f, base, pos, size); whole > 0 || !sure {
		return true, err
	}
	if size-pos < batch.HeaderLen {
		return false, nil
	}

	header := make(batch.View, batch.HeaderLen)
	if err := readFull(f, header, pos); err != nil {
		return false, err
	}
	return Complete(f, pos, pos+length(header), size)
}

// Complete reports whether every sector of the batches in [from, to) has reached a file of size bytes. A sector that a
// crash has left out reads as zeros, so complete batches that are bad have most likely been damaged afterwards.
func Complete(f io.ReaderAt, from, to, size int64) (bool, error) {
	const (
		sectorLen = 512
		ownZeros  = 11 // a sound batch may begin or end with so many
	)
	if to-from < batch.HeaderLen || to > size {
		return false, nil
	}

	for from < to {
		next := min(from-from%sectorLen+sectorLen, size)
		missing, err := allZero(f, from, next)
		leftOut := missing && min(next, to)-from > ownZeros
		if leftOut || err != nil {
			return false, err
		}
		from = next
	}
	return true, nil
}

// keepTail returns the error with which a recovery ends instead of cutting at a position, or nil.
func (s *Segment) keepTail(f io.ReaderAt, sc Scan, pos, size int64) error {
	if !sc.KeepTail {
		return nil
	}
	if sc.Last {
		if may, err := mayBeAcknowledged(f, s.id.Base, pos, size); !may || err != nil {
			return err
		}
	}
	return s.corrupt(pos, ErrUndecided)
}
