package target

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/feature"
)

// The errors of the target, besides those of package kerr.
var (
	ErrUnsupported = errors.New("the target cannot take a mirror")
	ErrFenced      = errors.New("this generation of the mirror is not the owner")
	ErrMoved       = errors.New("the partition on the target does not end at the expected offset")
	ErrRejected    = errors.New("the target rejected the batches")
	ErrGroupBusy   = errors.New("the group has members on the target")
	ErrDiskFull    = errors.New("a disk of the target is full")
	ErrIDsFull     = errors.New("the target has no room for more message ids; raise sekali.dedup.max.ids " +
		"of the topic there, or see its sekali cluster status")

	errIncomplete = errors.New("the target's response is incomplete")
	errTooOld     = fmt.Errorf("%w: it must run sekali %s or later, at feature level %d or above; upgrade it, or use "+
		"the mirror commands of its own release", ErrUnsupported, feature.OldestRelease, feature.Oldest)
)

// Retriable reports whether the same call may succeed later.
func Retriable(err error) bool {
	for _, final := range []error{
		nil, ErrUnsupported, ErrFenced, ErrMoved, ErrRejected, ErrGroupBusy, context.Canceled, kgo.ErrClientClosed,
	} {
		if errors.Is(err, final) {
			return false
		}
	}
	code, ok := errors.AsType[*kerr.Error](err)
	return !ok || code.Retriable
}

// codeError is an error code with the target's explanation in place of the code's usual one.
type codeError struct {
	kind error
	text string
}

func (e *codeError) Error() string { return e.text }
func (e *codeError) Unwrap() error { return e.kind }

// errorOf returns nil for the code 0.
func errorOf(number int16, message *string) error {
	code := kerr.TypedErrorForCode(number)
	var kind error
	switch code {
	case nil:
		return nil
	case kerr.ProducerFenced:
		kind = ErrFenced
	case kerr.UnsupportedVersion:
		kind = ErrUnsupported
	case kerr.InvalidRecord:
		kind = ErrRejected
	case kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch, kerr.RebalanceInProgress,
		kerr.NonEmptyGroup, kerr.GroupSubscribedToTopic:
		kind = ErrGroupBusy
	default:
		if message == nil || *message == "" {
			return code
		}
		return &codeError{code, code.Message + ": " + *message}
	}

	if message == nil || *message == "" {
		return kind
	}
	return fmt.Errorf("%w: %s", kind, *message)
}

// needs names the missing right in a denial.
func needs(right string, err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		errors.Is(err, kerr.GroupAuthorizationFailed) {
		return fmt.Errorf("the target requires %s: %w", right, err)
	}
	return err
}
