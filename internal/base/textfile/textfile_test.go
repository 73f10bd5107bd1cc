package textfile

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
)

func TestEncodings(t *testing.T) {
	for name, text := range map[string]string{
		"UTF-8": "aü\nb", "BOM": bom + "aü\r\nb", "concatenated": "aü\n" + bom + "b", "CR": "aü\rb",
		"UTF-16LE": "\xff\xfea\x00\xfc\x00\r\x00\n\x00b\x00", "UTF-16BE": "\xfe\xff\x00a\x00\xfc\x00\n\x00b",
	} {
		if got := Decode([]byte(text)); got != "aü\nb" || CheckLines(got) != nil {
			t.Errorf("%s: %q, %v", name, got, CheckLines(got))
		}
	}
}

func TestOtherEncodingsAreRejectedWithTheirLine(t *testing.T) {
	for text, want := range map[string]string{
		"a\nb\xfc":                         "line 2: the text is not UTF-8",
		bom + "a\nb\xfc":                   "line 2: the text is not UTF-8",
		"a\x00\xfc\x00":                    "line 1: the text has a zero byte",
		"\xff\xfe\x00\x00a\x00\x00\x00":    "line 1: the text has a zero byte",
		"\x00\x00\xfe\xff\x00\x00\x00a":    "line 1: the text has a zero byte",
		"\xff\xfea\x00\n\x00b":             "line 2: the text has U+FFFD",
		"\xff\xfea\x00\n\x00\x00\xd8b\x00": "line 2: the text has U+FFFD",
	} {
		if err := CheckLines(Decode([]byte(text))); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestSizeLimit(t *testing.T) {
	if _, err := Read(rand.Reader); !errors.Is(err, ErrTooLarge) {
		t.Errorf("endless input: %v", err)
	}
	if b, err := Read(strings.NewReader(strings.Repeat("#", MaxSize))); err != nil || len(b) != MaxSize {
		t.Errorf("input at the limit: %d bytes, %v", len(b), err)
	}
}
