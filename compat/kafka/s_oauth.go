package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/oauth/oauthtest"
)

// needsOAuth reports whether a script runs against the brokers of the phase oauth.
func needsOAuth(script string) bool { return strings.HasPrefix(script, "oauth-") }

// signingKeys are the provider's keys: RSA, ECDSA and Ed25519.
var signingKeys = sync.OnceValue(func() []jose.JSONWebKey {
	r, err1 := rsa.GenerateKey(rand.Reader, 2048)
	e, err2 := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	_, d, err3 := ed25519.GenerateKey(rand.Reader)
	if err := errors.Join(err1, err2, err3); err != nil {
		panic(err)
	}
	return []jose.JSONWebKey{{Key: r, KeyID: "rsa"}, {Key: e, KeyID: "ec"}, {Key: d, KeyID: "ed"}}
})

// oauth compares two brokers that have the same lines for OAUTHBEARER.
func (o *options) oauth(ctx context.Context, j java) error {
	keys := filepath.Join(o.dir, "jwks.json")
	ports, err := freePorts(4)
	if err := errors.Join(err, os.WriteFile(keys, oauthtest.KeySet(signingKeys()...), 0o600)); err != nil {
		return err
	}
	const own, classes = "listener.name.plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
	both := []string{"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file://" + keys,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,INNER:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.oauthbearer.expected.issuer=" + oauthtest.Issuer, "sasl.oauthbearer.expected.audience=" + oauthtest.Audience,
		own + "connections.max.reauth.ms=7200000", own + "sasl.jaas.config=" + classes + "OAuthBearerLoginModule required;",
		own + "sasl.server.callback.handler.class=" + classes + "OAuthBearerValidatorCallbackHandler"}
	sekali, err := startDaemon(o.binary, o.dir, "oauth-data", ports[0], both...)
	if err != nil {
		return err
	}
	defer sekali.kill()
	addr, controller := "127.0.0.1:"+ports[1], "127.0.0.1:"+ports[2]
	listeners := "listeners=PLAINTEXT://" + addr + ",INNER://127.0.0.1:" + ports[3]
	k, err := j.newKafka(ctx, "oauth-kafka", append(both, listeners+",CONTROLLER://"+controller, "advertised."+listeners,
		"controller.quorum.voters=1@"+controller, "inter.broker.listener.name=INNER")...)
	if err != nil {
		return err
	}
	k.addr, k.broker.JVM = addr, append(k.broker.JVM, "-XX:TieredStopAtLevel=1",
		"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://"+keys)
	kafka, err := k.start()
	if err != nil {
		return err
	}
	defer kafka.kill()
	return o.differential(kafka.addr, sekali.addr, true)
}

// tokenWith changes one claim of alice's token for an hour; nil removes the claim.
func tokenWith(claim string, value any) string {
	claims := oauthtest.Claims("alice", time.Now(), time.Hour)
	claims[claim] = value
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	return oauthtest.Sign(jose.RS256, signingKeys()[0], claims)
}

// logIn records a whole exchange, and whether the connection serves a request afterwards.
func (s *side) logIn(step, message string) {
	offer, ok := ask[*kmsg.SASLHandshakeResponse](s, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "OAUTHBEARER"})
	if !ok {
		s.see(step, "handshake: %s", s.failure)
		return
	}
	text := fmt.Sprintf("handshake %d %v", offer.ErrorCode, offer.SupportedMechanisms)
	for i, send := range []string{message, "\x01"} {
		req := &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(send)}
		r, ok := ask[*kmsg.SASLAuthenticateResponse](s, req)
		if !ok {
			s.see(step, "%s; %s", text, s.failure)
			return
		}
		lifetime := time.Duration(r.SessionLifetimeMillis) * time.Millisecond
		text += fmt.Sprintf("; code %d, bytes %s, ends %v after %v", r.ErrorCode, r.SASLAuthBytes, lifetime > 0,
			lifetime.Round(10*time.Minute))
		if i > 0 && r.ErrorMessage != nil {
			text += ", message " + *r.ErrorMessage
		}
		if len(r.SASLAuthBytes) == 0 {
			break
		}
	}
	s.see(step, "%s; %s", text, s.serves())
}

func (s *side) serves() string {
	if _, ok := ask[*kmsg.MetadataResponse](s, &kmsg.MetadataRequest{Version: 9}); !ok {
		return s.failure
	}
	return "served"
}

// oauthTokens logs in with good and bad tokens.
func oauthTokens(s *side) {
	now, claims, keys := time.Now().Unix(), oauthtest.Claims("alice", time.Now(), time.Hour), signingKeys()
	good, other := strings.Split(tokenWith("", nil), "."), strings.Split(tokenWith("sub", "root"), ".")
	for _, row := range [][2]string{
		{"RS256", tokenWith("", nil)}, {"PS256", oauthtest.Sign(jose.PS256, keys[0], claims)},
		{"ES256", oauthtest.Sign(jose.ES256, keys[1], claims)}, {"EdDSA", oauthtest.Sign(jose.EdDSA, keys[2], claims)},
		{"no key id", oauthtest.Sign(jose.RS256, keys[0].Key, claims)},
		{"unknown key id", oauthtest.Sign(jose.RS256, jose.JSONWebKey{Key: keys[0].Key, KeyID: "other"}, claims)},
		{"HS256", oauthtest.Sign(jose.HS256, make([]byte, 32), claims)}, {"no JWT", "opaque"},
		{"unsigned", base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + good[1] + "."},
		{"changed claims", good[0] + "." + other[1] + "." + good[2]},
		{"audience in a list", tokenWith("aud", []string{"x", oauthtest.Audience})},
		{"other audience", tokenWith("aud", "x")}, {"no audience", tokenWith("aud", nil)},
		{"issuer with a slash", tokenWith("iss", oauthtest.Issuer+"/")}, {"no issuer", tokenWith("iss", nil)},
		{"no exp", tokenWith("exp", nil)}, {"expired within the skew", tokenWith("exp", now-2)},
		{"expired", tokenWith("exp", now-600)}, {"longer than a session", tokenWith("exp", now+86400)},
		{"no iat", tokenWith("iat", nil)}, {"iat ahead", tokenWith("iat", now+100)},
		{"nbf within the skew", tokenWith("nbf", now+25)}, {"nbf ahead", tokenWith("nbf", now+600)},
		{"no subject", tokenWith("sub", nil)}, {"empty subject", tokenWith("sub", "")}, {"subject 1", tokenWith("sub", 1)},
		{"scope", tokenWith("scope", "a b")}, {"scopes", tokenWith("scope", []string{"a", "b"})},
		{"empty scope", tokenWith("scope", "")}, {"20 kB", tokenWith("pad", strings.Repeat("a", 15000))},
	} {
		s.must(s.connect())
		s.logIn(row[0], oauthtest.Message(row[1]))
	}
}

// oauthMessages varies what surrounds a good token, T; ^ stands for the byte 1.
func oauthMessages(s *side) {
	fill := strings.NewReplacer("^", "\x01", "T", tokenWith("", nil))
	for _, m := range []string{"n,a=alice,^auth=Bearer T^^", "n,a=bob,^auth=Bearer T^^", "n,,^auth=bEARER T^^",
		"n,,^auth=Bearer T^key=value^^", "n,,^host=h^auth=Bearer T^^", "n,,^auth=Basic T^^", "n,,^auth=Bearer T^",
		"y,,^auth=Bearer T^^", "n,,^key=value^^", "T"} {
		s.must(s.connect())
		s.logIn(m, fill.Replace(m))
	}
}

// oauthRenewals logs in again on one connection (KIP-368).
func oauthRenewals(s *side) {
	lapse := func(step string) {
		s.must(s.connect())
		s.logIn(step, oauthtest.Message(tokenWith("exp", time.Now().Unix()+4)))
		time.Sleep(5 * time.Second)
	}
	lapse("a short token")
	s.see("a request after its end", "%s", s.serves())
	lapse("another short token")
	s.logIn("a renewal after its end", oauthtest.Message(tokenWith("", nil)))
	for _, row := range [][2]string{
		{"in time", tokenWith("", nil)}, {"by another subject", tokenWith("sub", "bob")}, {"by a bad token", "opaque"},
	} {
		s.must(s.connect())
		s.logIn("before a renewal "+row[0], oauthtest.Message(tokenWith("", nil)))
		s.logIn("a renewal "+row[0], oauthtest.Message(row[1]))
	}
}

func oauthExpectations() []expectation {
	return []expectation{
		{script: "oauth-tokens", steps: []string{"20 kB"}, kafka: "*; served",
			sekali: "*invalid_token*; closed", count: 1, reason: "An OAuth token of more than 16 KiB is rejected."},
		{script: "oauth-tokens", steps: []string{"empty scope"}, kafka: "*; closed", sekali: "*; served", count: 1,
			reason: "An OAuth token with an empty scope is accepted."},
		{script: "oauth-messages", steps: []string{"*auth=Basic*"}, kafka: "*]; closed", sekali: "*]; code 58*", count: 1,
			reason: "An OAUTHBEARER message with a scheme other than Bearer gets SASL_AUTHENTICATION_FAILED. Kafka closes " +
				"the connection without a response."},
	}
}
