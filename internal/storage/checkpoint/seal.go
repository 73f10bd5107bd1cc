package checkpoint

import (
	"bytes"
	"errors"
	"hash/crc32"
)

// ErrSum: the text is not the one its checksum was made of.
var ErrSum = errors.New("checksum mismatch")

// sumLen is how many blanks a checksum takes: one for each bit, the highest first, a tab for 1 and a space for 0.
const sumLen = 32

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal returns lines of text with the CRC-32C of all bytes, the last newline included, in front of that newline. The
// text ends with a newline and has no blank before it. Where b has room its memory is used.
func Seal(b []byte) []byte {
	sum := crc32.Checksum(b, castagnoli)
	b = b[:len(b)-1]
	for i := range sumLen {
		c := byte(' ')
		if sum>>(sumLen-1-i)&1 == 1 {
			c = '\t'
		}
		b = append(b, c)
	}
	return append(b, '\n')
}

// Check holds a text against its checksum. One that ends with its last word and a newline bears none, as those that
// Apache Kafka writes, and is taken as it is; so is an empty one. Errors: ErrSum, also for a last line that does not
// end.
func Check(b []byte) error {
	text := bytes.TrimSpace(b)
	text = b[:bytes.Index(b, text)+len(text)]
	if rest := b[len(text):]; len(b) == 0 || string(rest) == "\n" {
		return nil
	}
	if !bytes.Equal(b, Seal(append(bytes.Clone(text), '\n'))) {
		return ErrSum
	}
	return nil
}
