package segment

import (
	"errors"
	"strconv"
	"syscall"
)

// CorruptError tells that bytes which must be whole are not: below the durable mark, or in published data. The
// partition goes offline; nothing is repaired by itself.
type CorruptError struct {
	Path string
	Pos  int64 // byte position in the file
	Err  error // what is wrong there
}

// Error names file, position and reason.
func (e *CorruptError) Error() string {
	return "segment: " + e.Path + " at " + strconv.FormatInt(e.Pos, 10) + ": " + e.Err.Error()
}

// Unwrap returns the reason.
func (e *CorruptError) Unwrap() error { return e.Err }

// DamageError tells that some stored batches are not what was written. It concerns who asks for these alone: the rest
// of the segment is served, and the log goes on. The stretch ends at the next batch whose offset something else vouches
// for, mostly the one behind it; else whole ones may lie in it.
type DamageError struct {
	Path        string
	Pos, To     int64 // positions: of the first batch that is wrong, and behind the stretch
	First, Next int64 // offsets of the same
	Err         error // what is wrong at Pos
}

// Error names file, position, offsets and reason.
func (e *DamageError) Error() string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	return "segment: " + e.Path + " at " + number(e.Pos) + ": offsets " + number(e.First) + " to " + number(e.Next-1) +
		" cannot be served: " + e.Err.Error()
}

// Unwrap returns the reason.
func (e *DamageError) Unwrap() error { return e.Err }

func (e *DamageError) unreadable() bool { return errors.Is(e.Err, syscall.EIO) }

// IndexError tells that index files are missing, damaged or of another segment. No record is lost by it: Recover with
// From at the segment's base makes them anew, with the producer state of the newest snapshot at or below the base
// (the aborted transactions cannot be found without it).
type IndexError struct {
	Path string
	Err  error
}

// Error names file and reason.
func (e *IndexError) Error() string { return "segment: " + e.Path + ": " + e.Err.Error() }

// Unwrap returns the reason.
func (e *IndexError) Unwrap() error { return e.Err }

// Why a batch is not accepted by a scan, a walk or Append. Compare with errors.Is.
var (
	ErrShort    = errors.New("segment: batch is cut short")
	ErrLength   = errors.New("segment: impossible batch length")
	ErrMagic    = errors.New("segment: magic is not 2")
	ErrBase     = errors.New("segment: base offset is not the next one")
	ErrEpoch    = errors.New("segment: leader epoch falls")
	ErrDelta    = errors.New("segment: last offset does not fit the segment")
	errLimit    = errors.New("segment: batch is beyond what the segment may hold")
	ErrChecksum = errors.New("segment: CRC-32C mismatch")
	errEnds     = errors.New("segment: log ends below the durable mark")
	errFault    = errors.New("segment: page of the mapping cannot be read")
	errMissing  = errors.New("segment: entries are missing")
	errUnsealed = errors.New("segment: zeros behind the last batch: it was not sealed")
	errLastTime = errors.New("segment: the time index lacks its last entry: it was not sealed")
	errChanged  = errors.New("segment: transaction index is not what was written")
	errForeign  = errors.New("segment: entry does not agree with the batch it names")
)
