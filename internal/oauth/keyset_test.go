package oauth

import (
	"strings"
	"testing"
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
