package oauth

import (
	"bytes"
	"context"
	"crypto/rsa"
	"encoding/base64"
	"log/slog"
	"strings"
	"testing"

	"sekali/internal/access/oauth/oauthtest"
)

func TestAMistypedKeySetIsToldFromAWrongAddress(t *testing.T) {
	for text, want := range map[string]string{
		`{"keys": [],}`:   "syntax error at byte 13",
		`<html></html>`:   "use the jwks_uri",
		`{"issuer": "a"}`: "use the jwks_uri",
	} {
		if _, err := parseKeys([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestKeysAreReadLenientlyOrSkippedWithACause(t *testing.T) {
	modulus := bytes.Repeat([]byte{0xfb}, 256)
	set, err := parseKeys([]byte(`{"keys":[{"kid":"short","kty":"RSA","n":"AQAB","e":"AQAB"},7,{"kty":"RSA","e":"AQAB",` +
		`"x5t":"AA==","x5c":["?"],"n":"` + base64.StdEncoding.EncodeToString(modulus) + `"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if key, ok := set.keys[0].Key.(*rsa.PublicKey); !ok || !bytes.Equal(key.N.Bytes(), modulus) {
		t.Errorf("the key is %v", set.keys[0].Key)
	}
	if len(set.skipped) != 2 || !strings.Contains(set.skipped[0], `"short": it has 17 bits`) {
		t.Errorf("skipped: %q", set.skipped)
	}
}

func TestASkippedKeyIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	encrypting := keyOf(2, "wrap")
	encrypting.Use = "enc"
	l := &loader{next: make(chan struct{}), cfg: Config{Log: slog.New(slog.NewTextHandler(&log, nil)),
		Load: func(context.Context) ([]byte, error) { return oauthtest.KeySet(keyOf(1, "k"), encrypting), nil }}}
	l.current.Store(&keySet{})
	const want = `level=INFO msg="OAuth key skipped" cause="key 2 with the id \"wrap\": `
	for range 2 {
		if !l.load(t.Context()) || strings.Count(log.String(), want) != 1 {
			t.Fatal(log.String())
		}
	}
}
