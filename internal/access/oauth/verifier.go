// Package oauth checks the signed access tokens of an OAuth provider against the keys that it publishes, for
// SASL/OAUTHBEARER and for HTTP. No error and no log line of this package holds any part of a token.
package oauth

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"time"

	"github.com/go-jose/go-jose/v4"

	"sekali/internal/access/auth"
	"sekali/internal/clock"
)

const (
	// Mechanism is the name of the SASL mechanism.
	Mechanism = "OAUTHBEARER"
	// TokenBytesMax is the size of the largest token that is parsed.
	TokenBytesMax = 16 << 10

	subjectBytesMax = 1024
	lifetimeMax     = 365 * 24 * time.Hour // keeps a distant exp from overflowing a duration
)

// algorithms has neither "none" nor HMAC, with which anyone who has the published keys could sign.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}

// ErrUnavailable means that a token may be good, but its key is unknown and the provider's keys cannot be loaded.
var ErrUnavailable = errors.New("the token's key is unknown, and the provider's keys cannot be loaded")

var (
	errTooLarge   = errors.New("the token is larger than 16 KiB")
	errForm       = errors.New("the token is not a JWT with an RSA, ECDSA or EdDSA signature")
	errUnknownKey = errors.New("the token is not signed by a key of the provider")
	errSignature  = errors.New("the token's signature is wrong")
	errTimes      = errors.New("the token lacks exp or iat")
	errExpired    = errors.New("the token has expired")
	errEarly      = errors.New("the token is not valid yet")
	errIssuer     = errors.New("the token's issuer is not sasl.oauthbearer.expected.issuer")
	errAudience   = errors.New("the token's audience is not in sasl.oauthbearer.expected.audience")
	errSubject    = errors.New("the token has no usable name in the claim of sasl.oauthbearer.sub.claim.name")
	errClaimType  = errors.New("a claim of the token has the wrong JSON type")
	errType       = errors.New("the token's typ header is not sekali.oauthbearer.required.type")
	errRequired   = errors.New("a claim of the token does not meet sekali.oauthbearer.required.claims")
	errPurpose    = errors.New("the token is an ID, logout or refresh token, or is bound to a key")
	errAnonymous  = errors.New("the token's principal is that of clients without a login")
	errNameTaken  = errors.New("the token's principal is that of a user with a password; set " +
		"sekali.oauthbearer.principal.prefix to keep them apart, or sekali.oauthbearer.allow.password.users=true")
)

// Config says which tokens of one provider a Verifier accepts.
type Config struct {
	Issuer                   string   // empty: any
	Audiences                []string // empty: any
	Skew                     time.Duration
	SubjectClaim, ScopeClaim string
	Type                     string // of the typ header; empty: any
	Required                 []Requirement
	Prefix                   string // goes before the subject in a user's name

	HasPassword func(user string) bool // nil: no user has one
	SharesNames bool                   // a token may log in as a user who has a password

	Load                         func(context.Context) ([]byte, error) // returns the provider's JWKS
	Refresh, Backoff, BackoffMax time.Duration

	Clock clock.Clock
	Log   *slog.Logger
}

// Grant is what an accepted token proves.
type Grant struct {
	Subject string
	Name    string // of the user: the subject behind its provider's prefix
	Expiry  time.Time
}

// Left is the time until the token expires; it is not positive afterwards.
func (g Grant) Left(c clock.Clock) time.Duration {
	return min(g.Expiry.Sub(time.UnixMilli(c.Wall())), lifetimeMax)
}

// Verifier checks tokens. Any goroutine may use it.
type Verifier struct{ providers []*loader }

// NewVerifier takes providers with different issuers. It returns at once, and loads their keys in the background until
// Close.
func NewVerifier(providers ...Config) *Verifier {
	v := &Verifier{}
	for _, c := range providers {
		v.providers = append(v.providers, startLoader(c))
	}
	return v
}

// Close stops the loading of keys, and releases the calls that wait for it.
func (v *Verifier) Close() {
	for _, p := range v.providers {
		p.close()
	}
}

// Keys returns the least number of keys that a provider has in force, and whether the last load of any has failed.
func (v *Verifier) Keys() (n int, failing bool) {
	n = keysMax
	for _, p := range v.providers {
		n = min(n, len(p.current.Load().keys))
		failing = failing || p.failing.Load()
	}
	return n, failing
}

// Verify checks a token. If only its key is unknown, it waits briefly for the keys to be loaded again: clients take a
// failed login for final, so the first token after a rotation must pass.
func (v *Verifier) Verify(ctx context.Context, token string) (Grant, error) {
	if len(token) > TokenBytesMax {
		return Grant{}, errTooLarge
	}

	sum := sha256.Sum256([]byte(token))
	for _, p := range v.providers {
		if g, ok := p.current.Load().recall(sum); ok {
			return p.cfg.admit(g)
		}
	}

	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Grant{}, errForm
	}

	// The claims come first, so that a foreign or expired token costs neither a signature check nor a load.
	typ, _ := signed.Signatures[0].Header.ExtraHeaders[jose.HeaderType].(string)
	p, g, err := v.checkClaims(signed.UnsafePayloadWithoutVerification(), typ)
	if err != nil {
		return Grant{}, err
	}

	set := p.current.Load()
	err = set.verify(signed)
	switch {
	case errors.Is(err, errSignature):
		p.request() // the provider may have given an old id to a new key
	case errors.Is(err, errUnknownKey):
		fresh := p.reload(ctx)
		set = p.current.Load()
		err = set.verify(signed)
		if errors.Is(err, errUnknownKey) && !fresh {
			err = ErrUnavailable
		}
	}
	if err != nil {
		return Grant{}, err
	}

	set.remember(sum, g)
	return p.cfg.admit(g)
}

// admit makes the checks whose result can change while a verified token is remembered.
func (c *Config) admit(g Grant) (Grant, error) {
	switch {
	case auth.UserPrefix+g.Name == auth.Anonymous:
		return Grant{}, errAnonymous
	case !c.SharesNames && c.HasPassword != nil && c.HasPassword(g.Name):
		return Grant{}, errNameTaken
	}
	return c.unexpired(g)
}

// checkClaims returns the provider that a token names as its issuer. Only that one's keys may verify it, or one
// provider could sign for the users of another.
func (v *Verifier) checkClaims(payload []byte, typ string) (*loader, Grant, error) {
	token, err := parseClaims(payload)
	if err != nil {
		return nil, Grant{}, err
	}

	for _, p := range v.providers {
		if p.cfg.Issuer == "" || p.cfg.Issuer == token.Issuer {
			g, err := p.cfg.grant(token, typ)
			return p, g, err
		}
	}
	return nil, Grant{}, errIssuer
}
