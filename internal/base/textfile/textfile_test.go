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
		"Latin-1": "a\xfc\nb", "UTF-16LE": "\xff\xfea\x00\xfc\x00\r\x00\n\x00b\x00",
		"UTF-16BE": "\xfe\xff\x00a\x00\xfc\x00\n\x00b", "UTF-16LE without BOM": "a\x00\xfc\x00\n\x00b\x00",
		"UTF-16BE without BOM": "\x00a\x00\xfc\x00\n\x00b",
	} {
		if got, err := Decode([]byte(text)); err != nil || Latin1(got) != "aü\nb" {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for text, want := range map[string]string{"\xff\xfe\x00\x00a\x00\x00\x00": "UTF-32", "\xff\xfea\x00b": "UTF-16"} {
		if _, err := Decode([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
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

func TestASCIIAppendedToUTF16(t *testing.T) {
	const start = "\xff\xfe#\x00\x2d\x4e\x87\x65\x4d\x91\x6e\x7f\x87\x65\xf6\x4e\n\x00"
	if got, err := Decode([]byte(start)); err != nil || got != "#中文配置文件\n" {
		t.Errorf("%q, %v", got, err)
	}
	for _, line := range []string{"security.protocol=SSL\n", "listeners=SSL://:9093\n", "security.protocol SSL\n"} {
		if _, err := Decode([]byte(start + line)); err == nil || !strings.Contains(err.Error(), "lines in ASCII") {
			t.Errorf("%q: %v", line, err)
		}
	}
}
