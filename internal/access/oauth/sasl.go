package oauth

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"sekali/internal/access/auth"
)

// Rejection is all that a SASL client learns about a token that was not accepted.
const Rejection = `{"status":"invalid_token"}`

const messageBytesMax = 2 * TokenBytesMax

var (
	errSyntax    = errors.New("not a message of OAUTHBEARER")
	errOtherName = errors.New("the authorization id is not the token's subject")

	firstMessage = regexp.MustCompile(`^n,(?:a=([^,\x00\x01]+))?,\x01((?:[A-Za-z]+=[ -~\t\r\n]+\x01)+)\x01$`)
	saslName     = strings.NewReplacer("=2C", ",", "=3D", "=")
)

// Login is the server's side of one OAUTHBEARER exchange (RFC 7628). A bad token takes two steps: the first returns
// Rejection, and the second, in which the client acknowledges that, returns the error.
type Login struct {
	Grant    Grant // once Step has reported done
	Rejected error // the reason, once Step has returned Rejection

	verify func(token string) (Grant, error)
}

// NewLogin begins an exchange on a connection that ends with ctx.
func (v *Verifier) NewLogin(ctx context.Context) *Login {
	return &Login{verify: func(token string) (Grant, error) { return v.Verify(ctx, token) }}
}

// Step implements auth.Login.
func (l *Login) Step(in []byte) (out []byte, done bool, err error) {
	if l.Rejected != nil {
		return nil, false, l.Rejected
	}

	name, token, err := parseMessage(in)
	if err != nil {
		return nil, false, err
	}

	g, err := l.verify(token)
	switch {
	case errors.Is(err, ErrUnavailable):
		return nil, false, err
	case err != nil:
		l.Rejected = err
		return []byte(Rejection), false, nil
	case name != "" && name != g.Subject:
		return nil, false, errOtherName
	}

	l.Grant = g
	return nil, true, nil
}

// Principal implements auth.Login.
func (l *Login) Principal() string { return auth.UserPrefix + l.Grant.Name }

// Proof implements auth.Login. A token needs no stored credential.
func (l *Login) Proof() auth.Proof { return auth.Proof{} }

// parseMessage returns the authorization id, if any, and the token of a client's first message. It skips extensions.
func parseMessage(in []byte) (name, token string, err error) {
	if len(in) > messageBytesMax {
		return "", "", errTooLarge
	}
	m := firstMessage.FindStringSubmatch(string(in))
	if m == nil {
		return "", "", errSyntax
	}

	for pair := range strings.SplitSeq(m[2], "\x01") {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			if token, ok := BearerToken(value); ok {
				return saslName.Replace(m[1]), token, nil
			}
		}
	}
	return "", "", errSyntax
}

// BearerToken returns the token of "Bearer TOKEN", the form that SASL and HTTP's Authorization header share.
func BearerToken(value string) (token string, ok bool) {
	scheme, token, _ := strings.Cut(value, " ")
	token = strings.TrimLeft(token, " ")
	return token, strings.EqualFold(scheme, "Bearer") && token != ""
}
