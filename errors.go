package sekali

import (
	"sekali/internal/front"
	"sekali/internal/front/state"
)

// Errors to test for with [errors.Is].
var (
	// ErrInvalid rejects an argument, an option or a setting. The same call would fail again.
	ErrInvalid = front.ErrInvalid

	// ErrDenied means that the login failed, or that no ACL allows the call. A user who may not describe a topic gets
	// it whether the topic exists or not.
	ErrDenied = front.ErrDenied

	// ErrNotFound means that the topic, or that partition of it, does not exist. [DB.EnsureTopic] creates a topic.
	ErrNotFound = front.ErrNotFound

	// ErrTooLarge means that the records for one partition exceed the topic's max.message.bytes. In a transaction that
	// limits only a single record. A worker's state that exceeds its MaxStateBytes gives it too.
	ErrTooLarge = front.ErrTooLarge

	// ErrRejected is any other rejection by the broker, such as that of a record without a key for a compacted topic.
	ErrRejected = front.ErrRejected

	// ErrProtected rejects the deletion or the trim of a topic that has sekali.protected=true, and a setting under which
	// it would keep less. The error matches [ErrRejected] too. [DB.EnsureTopic] sets and lifts the protection.
	ErrProtected = front.ErrProtected

	// ErrDedupOff rejects a record with an ID for a topic whose sekali.dedup.window.ms is 0.
	ErrDedupOff = front.ErrDedupOff

	// ErrConflict rejects a record whose ID is stored with another key or value. [DB.EnsureTopic] returns it for a
	// topic with too few partitions. Like [ErrMoved], it is final.
	ErrConflict = front.ErrConflict

	// ErrMoved means that a log does not end where [DB.AppendAt] expects, or that a group is not where [Tx.Advance]
	// expects. Read again, and decide again. The error is final: it is returned only once the competing records are
	// committed, so no crash or election changes the result.
	ErrMoved = front.ErrMoved

	// ErrPending means that the call has waited in vain for the end of an open transaction, which the text names. The
	// call has stored nothing, and can be repeated.
	//
	// A read or a [DB.AppendAt] waits until its context ends, and for 70 seconds at most. It waits for only two seconds
	// while one of the DB's own transactions has appended to the topic, since the caller may be inside that.
	ErrPending = front.ErrPending

	// ErrFenced means that a transaction was aborted because another [Writer] has taken the id, or because it timed
	// out, or because the idle id expired. In the first case all later transactions fail too; otherwise the Writer can go
	// on. To tell which, call [Writer.Transact] with a function that only returns nil. If the error matches
	// [ErrUnknownOutcome] as well, the abort is not certain: another program may have prepared and committed it.
	ErrFenced = front.ErrFenced

	// ErrLockLost means that a [Receipt] is stale, so that its record may be with another worker or done. A transaction
	// that gets it aborts. Take again.
	ErrLockLost = front.ErrLockLost

	// ErrOutOfRange means that an offset lies beyond the end of its partition, or that its records were deleted.
	ErrOutOfRange = front.ErrOutOfRange

	// ErrFull means that there is no room, on the disk, for another message id or in an [Appender].
	ErrFull = front.ErrFull

	// ErrStorage means that stored records cannot be read, because a file is damaged, missing or offline. The broker's
	// log names it. [Restore] returns it for a damaged backup. An append to a full disk matches it too, so test for
	// [ErrFull] first.
	ErrStorage = front.ErrStorage

	// ErrState means that a worker's state cannot be trusted: it does not match its checksum, its group or the group's
	// offsets, or its topic is gone. Nothing was processed with it. The text says what differs, and how to go on.
	ErrState = state.ErrState

	// ErrGroupActive rejects [Tx.Advance] for a group that has Kafka consumers as members.
	ErrGroupActive = front.ErrGroupActive

	// ErrClosed means that the [DB] is closed, or that a [Tx] is used after its function has returned.
	ErrClosed = front.ErrClosed

	// ErrUnknownOutcome means that a write may or may not have happened. Repeat it with the same ids, or the same
	// expected position. Such a write may even be stored behind the caller's next one, so use [DB.AppendAt] or an
	// [Appender] where the order matters.
	ErrUnknownOutcome = front.ErrUnknownOutcome

	// ErrInDoubt means that a transaction failed after [Tx.Prepare]. It stays undecided, and holds back the readers of
	// its partitions, until [DB.Recover] is called with its id.
	ErrInDoubt = front.ErrInDoubt
)
