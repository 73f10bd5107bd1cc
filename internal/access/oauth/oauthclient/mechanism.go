// Package oauthclient gets access tokens and logs in with them, for the commands and the Go API.
package oauthclient

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// Source returns a token for one login. Several goroutines may call it at once.
type Source func(context.Context) (string, error)

// rejection is the provider's refusal of a client. It counts as a failed login, which nobody retries.
type rejection string

func (r rejection) Error() string { return string(r) }
func (rejection) Unwrap() error   { return kerr.SaslAuthenticationFailed }

// Error is a failure to get a token.
type Error struct{ Cause error }

// Error implements error.
func (e *Error) Error() string { return "get an OAuth token: " + e.Cause.Error() }

// Is lets errors.Is find the cause. There is no Unwrap, or franz-go would take a failed dial for one of the broker.
func (e *Error) Is(target error) bool { return errors.Is(e.Cause, target) }

// As lets errors.As find a failed login, if no retry can succeed.
func (e *Error) As(target any) bool {
	return !e.Temporary() && errors.As(kerr.SaslAuthenticationFailed, target)
}

// Temporary reports whether a retry may succeed. franz-go asks for it.
func (e *Error) Temporary() bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](e.Cause)
	return !untrusted && !errors.Is(e.Cause, kerr.SaslAuthenticationFailed)
}

// Mechanism returns OAUTHBEARER with the tokens of a source, whose errors become an *Error.
func Mechanism(source Source, extensions map[string]string) sasl.Mechanism {
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := source(ctx)
		if err == nil && token == "" {
			err = errors.New("the token is empty")
		}
		if err != nil {
			return oauth.Auth{}, &Error{err}
		}
		return oauth.Auth{Token: token, Extensions: extensions}, nil
	})
}
