package oauth

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/clock"
	"sekali/internal/testkit"
)

var epoch = time.Unix(1_800_000_000, 0)

func keyOf(seed byte, id string) jose.JSONWebKey {
	return jose.JSONWebKey{Key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize)), KeyID: id}
}

func verifierOf(t testing.TB, clk clock.Clock, load func(context.Context) ([]byte, error)) *Verifier {
	v := NewVerifier(Config{Issuer: oauthtest.Issuer, Audiences: []string{"x", oauthtest.Audience}, Skew: 30 * time.Second,
		SubjectClaim: "sub", ScopeClaim: "scope", Load: load, Refresh: time.Hour, Backoff: time.Second,
		BackoffMax: time.Minute, Clock: clk, Log: slog.New(slog.DiscardHandler)})
	t.Cleanup(v.Close)
	testkit.Eventually(t, "the first load", func() bool {
		n, failing := v.Keys()
		return n > 0 || failing
	})
	return v
}

// fixedVerifier knows the key 1, beside keys that it must skip.
func fixedVerifier(t testing.TB) *Verifier {
	encrypting := keyOf(2, "enc")
	encrypting.Use = "enc"
	set := bytes.Replace(oauthtest.KeySet(keyOf(1, "k"), encrypting), []byte("["),
		[]byte(`[{"kty":"OKP","crv":"X25519","x":"AA"},{"kty":"oct","k":"AAAA"},{"kty":"RSA","n":"AQAB","e":"AQAB"},`), 1)
	v := verifierOf(t, clock.NewSim(epoch.UnixMilli()), func(context.Context) ([]byte, error) { return set, nil })
	if n, _ := v.Keys(); n != 1 {
		t.Fatalf("%d keys", n)
	}
	return v
}

// tokenWith changes one claim of a good token; nil removes it.
func tokenWith(name string, value any) string {
	claims := oauthtest.Claims("alice", epoch, time.Hour)
	claims[name] = value
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	return oauthtest.Sign(jose.EdDSA, keyOf(1, "k"), claims)
}

func TestWhichTokensPass(t *testing.T) {
	now, claims := epoch.Unix(), oauthtest.Claims("alice", epoch, time.Hour)
	good, other := strings.Split(tokenWith("", nil), "."), strings.Split(tokenWith("sub", "root"), ".")
	embedding, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf(3, "")},
		&jose.SignerOptions{EmbedJWK: true})
	ownKey, _ := jwt.Signed(embedding).Claims(claims).Serialize()
	for want, tokens := range map[error][]string{
		nil: {tokenWith("", nil), tokenWith("aud", []string{"a", "x"}), tokenWith("nbf", now+30), tokenWith("iat", now+100),
			tokenWith("scope", "a b"), tokenWith("scope", []string{"a"}), tokenWith("exp", int64(1)<<61),
			oauthtest.Sign(jose.EdDSA, keyOf(1, ""), claims), tokenWith("scope", ""), tokenWith("scope", []string{""})},
		errTimes:     {tokenWith("exp", nil), tokenWith("iat", nil)},
		errExpired:   {tokenWith("exp", now), tokenWith("exp", int64(-1)<<61)},
		errEarly:     {tokenWith("nbf", now+31)},
		errIssuer:    {tokenWith("iss", nil), tokenWith("iss", oauthtest.Issuer+"/")},
		errAudience:  {tokenWith("aud", nil), tokenWith("aud", "other")},
		errSubject:   {tokenWith("sub", nil), tokenWith("sub", " "), tokenWith("sub", strings.Repeat("a", 1025))},
		errClaimType: {tokenWith("sub", 1), tokenWith("jti", 1)},
		errTooLarge:  {tokenWith("pad", strings.Repeat("a", TokenBytesMax))},
		errForm: {"", "opaque", oauthtest.Sign(jose.HS256, make([]byte, 32), claims),
			base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + good[1] + "."},
		errSignature: {good[0] + "." + other[1] + "." + good[2], good[0] + "." + good[1] + ".",
			oauthtest.Sign(jose.EdDSA, keyOf(3, "k"), claims)},
		errUnknownKey: {ownKey, oauthtest.Sign(jose.EdDSA, keyOf(2, "enc"), claims)},
	} {
		for i, token := range tokens {
			g, err := fixedVerifier(t).Verify(t.Context(), token)
			if !errors.Is(err, want) || (g.Subject == "alice") != (want == nil) {
				t.Errorf("token %d for %v: %+v, %v", i, want, g, err)
			}
		}
	}
}

func TestRotationAndOutage(t *testing.T) {
	clk := clock.NewSim(epoch.UnixMilli())
	p := oauthtest.New(clk)
	p.Start()
	defer p.Close()
	v := verifierOf(t, clk, func(ctx context.Context) ([]byte, error) { return Get(ctx, p.URL+"/keys", "", nil) })
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	check := func(ctx context.Context, what, token string, want error) {
		t.Helper()
		if _, err := v.Verify(ctx, token); !errors.Is(err, want) {
			t.Fatalf("%s: %v, want %v", what, err, want)
		}
	}
	advanceUntil := func(what string, holds func() bool) {
		t.Helper()
		testkit.Eventually(t, what, func() bool {
			clk.Advance(10 * time.Minute)
			return holds()
		})
	}
	old := p.Token("a", lifetimeMax)
	check(t.Context(), "before the rotation", old, nil)
	p.Rotate()
	check(t.Context(), "the first token of a new key", p.Token("a", lifetimeMax), nil)
	check(impatient, "a remembered token of a withdrawn key", old, ErrUnavailable)
	for i := range 50 {
		token := oauthtest.Sign(jose.EdDSA, keyOf(3, fmt.Sprint(i)), oauthtest.Claims("a", epoch, time.Hour))
		check(impatient, "an invented key id", token, ErrUnavailable)
	}
	if n := p.Loads.Load(); n != 2 {
		t.Errorf("%d loads at one instant", n)
	}
	p.Down.Store(true)
	advanceUntil("a failed load", v.providers[0].failing.Load)
	check(t.Context(), "a known key in an outage", p.Token("b", lifetimeMax), nil)
	check(t.Context(), "an unknown key in an outage", old, ErrUnavailable)
	p.Down.Store(false)
	advanceUntil("a good load", func() bool { return !v.providers[0].failing.Load() })
	loads := p.Loads.Load()
	advanceUntil("periodic loads", func() bool { return p.Loads.Load() > loads+1 })
}

func TestAProviderCannotRedirectOrFlood(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "/large", http.StatusFound)
			return
		}
		_, _ = w.Write(make([]byte, responseBytesMax+1))
	}))
	defer s.Close()
	for path, want := range map[string]string{"/moved": "302", "/large": "1 MiB"} {
		if _, err := Get(t.Context(), s.URL+path, "", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestFirstMessage(t *testing.T) {
	v, fill := fixedVerifier(t), strings.NewReplacer("^", "\x01", "T", tokenWith("sub", "a,b"))
	for message, want := range map[string]error{
		"n,,^auth=Bearer T^^": nil, "n,a=a=2Cb,^host=h^auth=bEARER  T^x=y^^": nil, "n,a=b,^auth=Bearer T^^": errOtherName,
		"": errSyntax, "^": errSyntax, "n,,^auth=Bearer T^": errSyntax, "n,,^auth=Basic T^^": errSyntax,
		"n,,^auth=Bearer ^^": errSyntax, "p=x,,^auth=Bearer T^^": errSyntax, strings.Repeat("T", 200): errTooLarge,
	} {
		l := v.NewLogin(t.Context())
		_, done, err := l.Step([]byte(fill.Replace(message)))
		if !errors.Is(err, want) || done != (want == nil) || done && l.Principal() != "User:a,b" {
			t.Errorf("%.50s: %v, %v", message, done, err)
		}
	}
}

func FuzzInput(f *testing.F) {
	v := fixedVerifier(f)
	v.Close() // no login waits for keys
	f.Add([]byte(oauthtest.Message(tokenWith("", nil))))
	f.Add(oauthtest.KeySet(keyOf(1, "k")))
	f.Add([]byte(`{"iss":"` + oauthtest.Issuer + `","aud":["x"],"sub":"a","iat":1,"exp":2e9}`))
	f.Add([]byte("file:///keys"))
	f.Fuzz(func(t *testing.T, in []byte) {
		l := v.NewLogin(t.Context())
		if _, done, _ := l.Step(in); done && l.Principal() != "User:alice" {
			t.Errorf("logged in as %s", l.Principal())
		}
		if set, err := parseKeys(in); err == nil && !set.keys[0].IsPublic() {
			t.Error("a key is not public")
		}
		if all, err := ParseRequirements([]string{string(in)}); err == nil && all[0].metBy(nil, true) != all[0].absent {
			t.Errorf("%+v", all)
		}
		if _, g, err := v.checkClaims(in, ""); err == nil && (g.Subject == "" || !g.Expiry.After(epoch)) {
			t.Errorf("%+v", g)
		}
		if e, err := ParseEndpoint(string(in)); err == nil && (e.URL == nil) == (e.File == "") {
			t.Errorf("%+v", e)
		}
	})
}

func TestAMistypedClaimIsNamed(t *testing.T) {
	for _, name := range []string{"iss", "sub", "aud", "exp", "nbf", "iat", "jti"} {
		_, err := fixedVerifier(t).Verify(t.Context(), tokenWith(name, true))
		if !errors.Is(err, errClaimType) || !strings.HasSuffix(err.Error(), ": "+name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRequiredTypeAndClaims(t *testing.T) {
	all := oauthtest.Claims("alice", epoch, time.Hour)
	maps.Copy(all, map[string]any{"scope": "a b", "name": "a b", "roles": []string{"r"}, "ver": 1, "ok": true})
	verify := func(typ jose.ContentType, required string) (err error) {
		c := fixedVerifier(t).providers[0].cfg
		c.Type = "at+jwt"
		if c.Required, err = ParseRequirements(strings.Split(required, ",")); err != nil {
			t.Fatal(err)
		}
		v := NewVerifier(c)
		defer v.Close()
		signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf(1, "k")},
			new(jose.SignerOptions).WithType(typ))
		token, _ := jwt.Signed(signer).Claims(all).Serialize()
		_, err = v.Verify(t.Context(), token)
		return err
	}
	if err := verify("application/AT+JWT", "scope=b,name=a b,roles=r,ver=1,ok=true,sub,!cnf"); err != nil {
		t.Error(err)
	}
	for _, typ := range []jose.ContentType{"", "JWT", "logout+jwt"} {
		if err := verify(typ, "sub"); !errors.Is(err, errType) {
			t.Errorf("typ %q: %v", typ, err)
		}
	}
	for _, unmet := range []string{"scope=c", "name=a", "roles=s", "ver=2", "ok=false", "sub,azp", "azp=a", "!roles"} {
		if err := verify("at+jwt", unmet); !errors.Is(err, errRequired) {
			t.Errorf("%s: %v", unmet, err)
		}
	}
	for _, bad := range []string{"!", "=a", "a=", "!a=b", "a!=b", "!a !b"} {
		if _, err := ParseRequirements([]string{bad}); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
