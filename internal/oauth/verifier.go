// Package oauth checks the signed access tokens of an OAuth provider against the keys that it publishes, for
// SASL/OAUTHBEARER and for HTTP. No error and no log line of this package holds any part of a token.
package oauth

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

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
	errScope      = errors.New("the token has an empty scope")
)

// Config says which tokens a Verifier accepts.
type Config struct {
	Issuer                   string   // empty: any
	Audiences                []string // empty: any
	Skew                     time.Duration
	SubjectClaim, ScopeClaim string

	Load                         func(context.Context) ([]byte, error) // returns the provider's JWKS
	Refresh, Backoff, BackoffMax time.Duration

	Clock clock.Clock
	Log   *slog.Logger
}

// Grant is what an accepted token proves.
type Grant struct {
	Subject string
	Expiry  time.Time
}

// Left is the time until the token expires; it is not positive afterwards.
func (g Grant) Left(c clock.Clock) time.Duration {
	return min(g.Expiry.Sub(time.UnixMilli(c.Wall())), lifetimeMax)
}

// Verifier checks tokens. Any goroutine may use it.
type Verifier struct {
	cfg  Config
	keys *loader
}

// NewVerifier returns at once, and loads the keys in the background until Close.
func NewVerifier(c Config) *Verifier { return &Verifier{cfg: c, keys: startLoader(c)} }

// Close stops the loading of keys, and releases the calls that wait for it.
func (v *Verifier) Close() { v.keys.close() }

// Keys returns the number of keys in force, and whether the last attempt to load them failed.
func (v *Verifier) Keys() (n int, failing bool) {
	return len(v.keys.current.Load().keys), v.keys.failing.Load()
}

// Verify checks a token. If only its key is unknown, it waits briefly for the keys to be loaded again: clients take a
// failed login for final, so the first token after a rotation must pass.
func (v *Verifier) Verify(ctx context.Context, token string) (Grant, error) {
	if len(token) > TokenBytesMax {
		return Grant{}, errTooLarge
	}
	set, sum := v.keys.current.Load(), sha256.Sum256([]byte(token))
	if g, ok := set.recall(sum); ok {
		return v.unexpired(g)
	}
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Grant{}, errForm
	}
	// The claims come first, so that a foreign or expired token costs neither a signature check nor a load.
	g, err := v.checkClaims(signed.UnsafePayloadWithoutVerification())
	if err != nil {
		return Grant{}, err
	}
	switch err = set.verify(signed); {
	case errors.Is(err, errSignature):
		v.keys.request() // the provider may have given an old id to a new key
	case errors.Is(err, errUnknownKey):
		fresh := v.keys.reload(ctx)
		set = v.keys.current.Load()
		if err = set.verify(signed); errors.Is(err, errUnknownKey) && !fresh {
			err = ErrUnavailable
		}
	}
	if err != nil {
		return Grant{}, err
	}
	set.remember(sum, g)
	return v.unexpired(g)
}

// unexpired allows no skew, as in Kafka: a session ends at exp.
func (v *Verifier) unexpired(g Grant) (Grant, error) {
	if g.Left(v.cfg.Clock) <= 0 {
		return Grant{}, errExpired
	}
	return g, nil
}

// checkClaims does not use jwt.Claims.Validate, which accepts a token without exp and rejects an iat in the future.
func (v *Verifier) checkClaims(payload []byte) (Grant, error) {
	var claims jwt.Claims
	var byName map[string]any
	if json.Unmarshal(payload, &claims) != nil || json.Unmarshal(payload, &byName) != nil {
		return Grant{}, errForm
	}
	c := &v.cfg
	subject, _ := byName[c.SubjectClaim].(string)
	scopes, _ := byName[c.ScopeClaim].([]any)
	switch {
	case c.Issuer != "" && claims.Issuer != c.Issuer:
		return Grant{}, errIssuer
	case len(c.Audiences) > 0 && !slices.ContainsFunc(c.Audiences, claims.Audience.Contains):
		return Grant{}, errAudience
	case claims.Expiry == nil || claims.IssuedAt == nil:
		return Grant{}, errTimes
	case claims.NotBefore.Time().After(time.UnixMilli(c.Clock.Wall()).Add(c.Skew)):
		return Grant{}, errEarly
	case isBlank(subject) || len(subject) > subjectBytesMax:
		return Grant{}, errSubject
	case isBlank(byName[c.ScopeClaim]) || slices.ContainsFunc(scopes, isBlank):
		return Grant{}, errScope
	}
	return v.unexpired(Grant{Subject: subject, Expiry: claims.Expiry.Time()})
}

func isBlank(claim any) bool {
	text, ok := claim.(string)
	return ok && strings.TrimSpace(text) == ""
}
