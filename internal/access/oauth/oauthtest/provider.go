// Package oauthtest is a small OAuth provider on the loopback address, for tests and benchmarks.
package oauthtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"sekali/internal/check"
	"sekali/internal/clock"
)

// The issuer and the audience of every token, and the secret of every client.
const (
	Issuer   = "urn:example:provider"
	Audience = "sekali"
	Secret   = "client-s3cret"
)

// Provider serves its key at URL/keys. At URL/token it gives out tokens for an hour, whose subject is the client's id.
type Provider struct {
	*httptest.Server
	Down          atomic.Bool  // every request gets 503
	Loads, Issued atomic.Int64 // how many key sets and tokens were served

	clk clock.Clock
	key atomic.Pointer[jose.JSONWebKey]
}

// New returns a provider that serves after Start or StartTLS, until Close.
func New(clk clock.Clock) *Provider {
	p := &Provider{clk: clk}
	p.Rotate()
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	return p
}

// Start returns a provider that serves HTTP by the machine's clock, until Close.
func Start() *Provider {
	p := New(clock.Real())
	p.Start()
	return p
}

// Settings are those of a node that accepts only this provider's tokens, as NAME=VALUE.
func (p *Provider) Settings() []string {
	return []string{"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + p.URL + "/keys",
		"sasl.oauthbearer.expected.issuer=" + Issuer, "sasl.oauthbearer.expected.audience=" + Audience}
}

// Rotate replaces the key.
func (p *Provider) Rotate() {
	p.key.Store(&jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: rand.Text()})
}

// Token returns a token of the present key.
func (p *Provider) Token(subject string, lifetime time.Duration) string {
	return Sign(jose.ES256, p.key.Load(), Claims(subject, time.UnixMilli(p.clk.Wall()), lifetime))
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	status, body := http.StatusOK, []byte(nil)
	switch id, secret, _ := r.BasicAuth(); {
	case p.Down.Load():
		status = http.StatusServiceUnavailable
	case r.URL.Path == "/keys":
		p.Loads.Add(1)
		body = KeySet(*p.key.Load())
	case r.URL.Path != "/token":
		status = http.StatusNotFound
	case secret != Secret || r.PostFormValue("grant_type") != "client_credentials":
		status, body = http.StatusUnauthorized, []byte(`{"error":"invalid_client"}`)
	default:
		p.Issued.Add(1)
		body = []byte(`{"token_type":"Bearer","expires_in":3600,"access_token":"` + p.Token(id, time.Hour) + `"}`)
	}

	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client may be gone
}

// Claims are those of a good token.
func Claims(subject string, now time.Time, lifetime time.Duration) map[string]any {
	return map[string]any{
		"iss": Issuer, "aud": Audience, "sub": subject, "iat": now.Unix(), "exp": now.Add(lifetime).Unix(),
	}
}

// Sign returns a token. It names its key if that is a jose.JSONWebKey with an id.
func Sign(algorithm jose.SignatureAlgorithm, key any, claims map[string]any) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil))
	return must(jwt.Signed(signer).Claims(claims).Serialize())
}

// KeySet returns the JWKS of the keys' public parts.
func KeySet(keys ...jose.JSONWebKey) []byte {
	var set jose.JSONWebKeySet
	for _, key := range keys {
		set.Keys = append(set.Keys, key.Public())
	}
	return must(json.Marshal(set))
}

// Message is a SASL client's first message.
func Message(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

func must[T any](v T, err error) T {
	check.NoError(err, "a test's key can sign")
	return v
}
