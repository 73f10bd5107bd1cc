// Package textfile reads small text files in UTF-8, or in UTF-16 with a byte order mark.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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

// Decode returns a file's text with LF line ends and without byte order marks. Bytes that are not UTF-8 are kept, and
// broken UTF-16 becomes U+FFFD, so the caller gives what it uses of the text to [Check].
func Decode(b []byte) string {
	b, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), b) // neither decoder fails
	text := strings.ReplaceAll(strings.ReplaceAll(string(b), "\r\n", "\n"), "\r", "\n")
	return strings.ReplaceAll(strings.TrimPrefix(text, bom), "\n"+bom, "\n")
}

// Check rejects text that was saved in an encoding which Decode does not read, or that has lost a character. The error
// does not quote the text, which may be a secret.
func Check(text string) error {
	switch {
	case strings.Contains(text, "\x00"):
		return errors.New("the text has a zero byte; convert UTF-32 with iconv -f UTF-32 -t UTF-8, and UTF-16 without " +
			"a byte order mark with iconv -f UTF-16LE -t UTF-8")
	case !utf8.ValidString(text):
		return errors.New("the text is not UTF-8; convert it from its encoding, as in: iconv -f WINDOWS-1252 -t UTF-8")
	case strings.ContainsRune(text, utf8.RuneError):
		return errors.New("the text has U+FFFD or broken UTF-16 in place of a character; correct it, and save it as UTF-8")
	}
	return nil
}

// CheckLines is Check for a whole file, and names the line.
func CheckLines(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		if err := Check(line); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	return nil
}
