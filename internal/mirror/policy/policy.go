// Package policy copies topic settings and ACLs from the source of a mirror to its target (M13).
//
// It keeps no state. Each function makes one attempt, and may be repeated after any error.
package policy

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

var (
	// ErrDenied wraps a rejection by an ACL. The error names the right that is missing.
	ErrDenied = errors.New("a right is missing")
	// ErrNoAuthorizer means that data which the source protects would be open to everyone on the target.
	ErrNoAuthorizer = errors.New("the source enforces ACLs but the target does not: set authorizer.class.name on " +
		"the target, or give --no-acls to copy the records without that protection")
	// ErrTooWide means that an ALLOW with a wildcard or a prefix would open a topic that is not the mirror's.
	ErrTooWide = errors.New("the mirror does not copy that topic; narrow the ACL on the source, add it on the target " +
		"yourself if you want it there, or give --no-acls")
	// ErrMirrored rejects a chain of mirrors. A copy has commit markers without their decisions, so it has no cuts.
	ErrMirrored = errors.New("the source's topic is itself the copy of a mirror that has not taken over")
	// ErrChanged follows the name of a setting that must be copied again.
	ErrChanged = errors.New("has changed on the source")

	errIncomplete = errors.New("the response is incomplete")
)

// perRequest bounds the topics or ACLs of one request.
const perRequest = 200

// side names a cluster in messages.
type side string

const (
	onSource side = "the source"
	onTarget side = "the target"
)

// failure turns an error code into an error. right is what the request needs.
func (s side) failure(code int16, message *string, right string) error {
	switch err := kerr.TypedErrorForCode(code); {
	case code == 0:
		return nil
	case code == kerr.TopicAuthorizationFailed.Code, code == kerr.ClusterAuthorizationFailed.Code,
		code == kerr.GroupAuthorizationFailed.Code:
		return fmt.Errorf("%w on %s: %s", ErrDenied, s, right)
	case message != nil && *message != "":
		return fmt.Errorf("%s: %s (%w)", s, *message, err)
	default:
		return fmt.Errorf("%s: %w", s, err)
	}
}
