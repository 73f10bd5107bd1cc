package plog

import (
	"errors"
	"strconv"
)

// MovedError rejects a batch that expected its log to end elsewhere.
type MovedError struct{ End int64 }

// Error names the end.
func (e *MovedError) Error() string {
	return "plog: the log ends at offset " + strconv.FormatInt(e.End, 10) + ", not where the batch expects"
}

// misplaced reports whether a batch that would get offset next expects another, and then rejects it; under mu.
func (in *AppendIn) misplaced(next int64, out *AppendOut) bool {
	if !in.Expect || in.End == next {
		return false
	}
	out.Err = &MovedError{End: next}
	return true
}

// ErrIDConflict is matched by the error of a record whose message id belongs to other content.
var ErrIDConflict = errors.New("plog: a message id belongs to other content")

// idConflict is a *batch.RecordError that matches ErrIDConflict.
type idConflict struct{ error }

func (c idConflict) Unwrap() []error { return []error{c.error, ErrIDConflict} }
