package metrics

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestLabelText(t *testing.T) {
	for in, want := range map[string]string{
		"":                             "",
		"plain":                        "plain",
		"\xff":                         `"\xff"`,
		"\xfe":                         `"\xfe"`,
		"\x1b[31m\a\u202e":             `"\x1b[31m\a\u202e"`,
		strings.Repeat("x", 256):       strings.Repeat("x", labelTextMax),
		strings.Repeat("x", 300):       strings.Repeat("x", labelTextMax) + "…0d4e2ca9",
		"x" + strings.Repeat("ä", 200): "x" + strings.Repeat("ä", (labelTextMax-2)/2) + "…7c8a0827",
	} {
		if got := labelText(in); got != want || !utf8.ValidString(got) {
			t.Errorf("%.20q...: %q, want %q", in, got, want)
		}
	}
}
