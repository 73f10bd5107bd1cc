// Package rejection makes the rejection of a batch as final as an acknowledgement (R20).
//
// A log judges a batch by everything that it holds, committed or not, and a leader may have been replaced without
// knowing it. A client that is told such a verdict at once acts on records that a crash or an election can take back.
package rejection

import (
	"errors"

	"sekali/internal/storage/plog"
	"sekali/pidmap"
)

// Provisional reports whether an error of Append rests on the log's records and makes a client give the batch up. It
// must pass Uphold before the client learns of it.
func Provisional(err error) bool {
	if r, ok := errors.AsType[*plog.RejectError](err); ok {
		// Full is retriable, and DuplicateOld waits for its original like any duplicate.
		return r.Decision.Verdict != pidmap.Full && r.Decision.Verdict != pidmap.DuplicateOld
	}
	_, moved := errors.AsType[*plog.MovedError](err)
	return moved || errors.Is(err, plog.ErrIDConflict) || errors.Is(err, plog.ErrIDsTooMany)
}

// Uphold calls done with nil once all that the log holds now is committed in the leader epoch of the rejected append,
// and confirm has shown that no later leader had committed anything (R12). On a single node confirm is nil. After an
// error the verdict is void, and the client must send the batch again. There is no timeout. done must not block.
func Uphold(log *plog.Log, epoch int32, confirm func(done func(error)), done func(error)) {
	at := log.Offsets()
	if at.High < at.End {
		log.Hasten()
	}

	confirmed := func(err error) {
		if err != nil {
			done(err)
			return
		}
		log.AfterCommitted(epoch, at.End, &plog.Waiter{Fn: done})
	}
	if confirm == nil {
		confirmed(nil)
		return
	}
	confirm(confirmed)
}
