package textfile

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestEncodings(t *testing.T) {
	for name, text := range map[string]string{
		"UTF-8": "aü\nb", "BOM": bom + "aü\r\nb", "concatenated": "aü\n" + bom + "b", "CR": "aü\rb",
		"Latin-1": "a\xfc\nb", "UTF-16LE": "\xff\xfea\x00\xfc\x00\r\x00\n\x00b\x00",
		"UTF-16BE": "\xfe\xff\x00a\x00\xfc\x00\n\x00b", "UTF-16LE without BOM": "a\x00\xfc\x00\n\x00b\x00",
		"UTF-16BE without BOM": "\x00a\x00\xfc\x00\n\x00b",
	} {
		lines, err := Lines([]byte(text))
		for i := range lines {
			lines[i] = Latin1(lines[i])
		}
		if err != nil || !slices.Equal(lines, []string{"aü", "b"}) {
			t.Errorf("%s: %q, %v", name, lines, err)
		}
	}
	for text, want := range map[string]string{"\xff\xfe\x00\x00a\x00\x00\x00": "UTF-32", "\xff\xfea\x00b": "UTF-16"} {
		if _, err := Lines([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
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
