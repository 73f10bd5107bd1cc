package front

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/protect"
)

// The kinds of errors.
var (
	ErrInvalid        = errors.New("sekali: invalid argument")
	ErrDenied         = errors.New("sekali: access denied")
	ErrNotFound       = errors.New("sekali: not found")
	ErrDedupOff       = errors.New("sekali: the topic does not deduplicate")
	ErrPending        = errors.New("sekali: held by another open transaction or write")
	ErrGroupActive    = errors.New("sekali: the group has members")
	ErrFenced         = errors.New("sekali: fenced")
	ErrRecreated      = errors.New("sekali: the topic was deleted and created again")
	ErrMoved          = errors.New("sekali: the position has moved")
	ErrTooLarge       = errors.New("sekali: too large")
	ErrOutOfRange     = errors.New("sekali: offset out of range")
	ErrConflict       = errors.New("sekali: conflict")
	ErrRejected       = errors.New("sekali: rejected")
	ErrUnavailable    = errors.New("sekali: unavailable")
	ErrFull           = errors.New("sekali: no room")
	ErrStorage        = errors.New("sekali: storage error")
	ErrClosed         = errors.New("sekali: closed")
	ErrUnknownOutcome = errors.New("sekali: outcome unknown")
	ErrInDoubt        = errors.New("sekali: the prepared transaction is in doubt")
	ErrLockLost       = errors.New("sekali: lock lost")

	// ErrProtected is no Kind. An error of the kind ErrRejected matches it as well.
	ErrProtected = errors.New("sekali: the topic is protected")
)

// Error is the failure of a call. It matches its Kind, its Code and its Cause.
type Error struct {
	Kind    error
	Code    *kerr.Error // the broker's, if it gave one
	Message string
	Cause   error

	Actual     int64 // of ErrMoved: the log's end, or the group's offset
	Start, End int64 // of ErrOutOfRange: the offsets that can be read

	retriable bool
	sent      bool // the request may have reached the broker, and no response came
	ids       bool // the text ends with IDsAdvice
}

// IDsAdvice ends the text of an error that records with ids get whether or not an earlier call has stored them. Even a
// duplicate needs a leader and free space, since it takes an offset.
const IDsAdvice = "; this tells nothing of earlier attempts, so keep the same ids when you repeat the records"

// about returns the error, which may be nil, as the failure to append records.
func (e *Error) about(records []Record) *Error {
	if !slices.ContainsFunc(records, func(r Record) bool { return r.ID != "" }) {
		return e
	}
	return e.withIDs()
}

// withIDs is about for records of which some have ids.
func (e *Error) withIDs() *Error {
	if e == nil || e.is(ErrConflict) || e.is(ErrMoved) || e.is(ErrUnknownOutcome) {
		return e
	}
	advised := *e
	advised.ids = true
	return &advised
}

// Error gives kind, message and cause.
func (e *Error) Error() string {
	text := e.Kind.Error()
	if e.Message != "" {
		text += ": " + e.Message
	}
	if e.Cause != nil {
		text += ": " + e.Cause.Error()
	}
	if e.ids {
		text += IDsAdvice
	}
	return text
}

// Unwrap returns what the error matches.
func (e *Error) Unwrap() []error {
	all := []error{e.Kind}
	if e.Code != nil {
		all = append(all, e.Code)
	}
	if e.hasCode(kerr.PolicyViolation) && protect.IsMessage(e.Message) {
		all = append(all, ErrProtected)
	}
	if e.Cause != nil {
		all = append(all, e.Cause)
	}
	return all
}

// OnlyContext reports whether the call met no fault before its context ended. Cause is then the context's error.
func (e *Error) OnlyContext() bool {
	ended := slices.Contains([]error{context.Canceled, context.DeadlineExceeded}, e.Cause) // and wraps no other
	return ended && e.is(ErrUnavailable) && (e.sent || e.Message == "")
}

// orNil converts to error without making a nil pointer a non-nil error.
func (e *Error) orNil() error {
	if e == nil {
		return nil
	}
	return e
}

func (e *Error) is(kind error) bool { return e != nil && errors.Is(e.Kind, kind) }

func (e *Error) hasCode(codes ...*kerr.Error) bool {
	for _, code := range codes {
		if e != nil && e.Code != nil && e.Code.Code == code.Code {
			return true
		}
	}
	return false
}

// because returns the error as final, with one more cause.
func (e *Error) because(cause error) *Error {
	final := *e
	final.retriable = false
	switch {
	case e.Cause == nil:
		final.Cause = cause
	case !errors.Is(e.Cause, cause):
		final.Cause = fmt.Errorf("%w: %w", e.Cause, cause)
	}
	return &final
}

// again marks the error as retriable.
func (e *Error) again() *Error {
	e.retriable = true
	return e
}

// unknown is the error of a write that may have happened although its last attempt failed with e. It does not match
// e's kind, which would claim that nothing is stored.
func (e *Error) unknown(advice string) *Error {
	u := &Error{Kind: ErrUnknownOutcome, Message: advice, Cause: e.Cause}
	if e.Message != "" {
		u.Message += ": " + e.Message
	}
	if e.is(ErrClosed) {
		u.Cause = ErrClosed
	}
	return u
}

func errorf(kind error, format string, args ...any) *Error {
	return &Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// codeError is the error for a code of the broker about a topic, group or transactional id; nil for 0.
func codeError(number int16, message *string, resource, name string) *Error {
	code := kerr.TypedErrorForCode(number)
	if code == nil {
		return nil
	}

	text := code.Message + ": " + code.Description
	if message != nil && *message != "" {
		text = *message
	}
	e := &Error{Kind: kindOf(code), Code: code, Message: fmt.Sprintf("%s %.300q: %s", resource, name, text)}
	e.retriable = e.is(ErrUnavailable) || e.is(ErrPending) || e.is(ErrStorage)
	return e
}

func kindOf(code *kerr.Error) error {
	switch code {
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed, kerr.SaslAuthenticationFailed:
		return ErrDenied
	case kerr.UnknownTopicOrPartition, kerr.UnknownTopicID:
		return ErrNotFound
	case kerr.InvalidTopicException, kerr.InvalidGroupID, kerr.InvalidRequest, kerr.InvalidConfig,
		kerr.InvalidPartitions, kerr.InvalidReplicationFactor, kerr.InvalidTransactionTimeout:
		return ErrInvalid
	case kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState,
		kerr.TransactionAbortable:
		return ErrFenced
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		return ErrTooLarge
	case kerr.NonEmptyGroup, kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch:
		return ErrGroupActive
	case kerr.OffsetOutOfRange:
		return ErrOutOfRange
	case kerr.UnstableOffsetCommit:
		return ErrPending
	case kerr.KafkaStorageError:
		return ErrStorage
	case kerr.CorruptMessage:
		return ErrRejected
	case kerr.ConcurrentTransactions:
		return ErrUnavailable
	}

	if code.Retriable {
		return ErrUnavailable
	}
	return ErrRejected
}

// malformed is a response that does not fit its request.
func malformed(what string) *Error {
	return errorf(ErrUnavailable, "the broker's response lacks %s", what).again()
}

// nameBytesMax is the longest string of the protocol.
const nameBytesMax = 1<<15 - 1

func checkName(what, name string) *Error {
	if name == "" || len(name) > nameBytesMax {
		return errorf(ErrInvalid, "a %s has 1 to %d bytes, not %d", what, nameBytesMax, len(name))
	}
	return nil
}
