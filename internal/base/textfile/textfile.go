// Package textfile reads small text files in the encodings that editors save them in.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// bom is the byte order mark. Concatenated files have one at the start of each part.
const bom = "\ufeff"

// MaxSize is the size limit of a configuration or PEM file.
const MaxSize = 8 << 20

// ErrTooLarge is returned for input above MaxSize.
var ErrTooLarge = fmt.Errorf("larger than the limit of %d MiB; check that it is the right file", MaxSize>>20)

// Read returns all of r, which may be a pipe. It stops reading at MaxSize.
func Read(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, MaxSize+1))
	if len(b) > MaxSize {
		return nil, ErrTooLarge
	}
	return b, err
}

// Decode returns a file's text with LF line ends and without byte order marks. UTF-16 is converted to UTF-8; other
// bytes are kept, so that Latin1 can be applied line by line.
func Decode(b []byte) (string, error) {
	text, err := fromUTF16(b)
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	return strings.ReplaceAll(strings.TrimPrefix(text, bom), "\n"+bom, "\n"), err
}

// narrowText matches a setting or a PEM block with one byte a character, which would pass for Chinese in UTF-16.
var narrowText = regexp.MustCompile(`[A-Za-z_.-]{7} *[=:]|[a-z]{3}\.[a-z.]{5}|-----BEGIN`)

// fromUTF16 recognises UTF-16 by its byte order mark, or by the zero byte of an ASCII character at the start.
func fromUTF16(b []byte) (string, error) {
	var order binary.ByteOrder
	switch {
	case len(b) < 2:
		return string(b), nil
	case bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")):
		return "", errors.New("the file is UTF-32; save it as UTF-8")
	case b[0] == 0xff && b[1] == 0xfe, b[0] != 0 && b[1] == 0:
		order = binary.LittleEndian
	case b[0] == 0xfe && b[1] == 0xff, b[0] == 0 && b[1] != 0:
		order = binary.BigEndian
	default:
		return string(b), nil
	}

	if len(b)%2 != 0 {
		return "", errors.New("the file begins as UTF-16 and ends in the middle of a character; save all of it as UTF-8")
	}

	// ASCII in UTF-16 has a zero in every other byte, so a long run without one may be text in another encoding.
	for run := range bytes.SplitSeq(b, []byte{0}) {
		if len(run) >= 8 && narrowText.Match(run) {
			return "", errors.New("the file begins as UTF-16 and has lines in ASCII or UTF-8; save all of it as UTF-8")
		}
	}

	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = order.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units)), nil
}

// Latin1 returns s if it is valid UTF-8, and otherwise reads it as ISO 8859-1.
func Latin1(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var out strings.Builder
	for i := range len(s) {
		out.WriteRune(rune(s[i]))
	}
	return out.String()
}
