package store

import (
	"maps"
	"testing"
)

// TestOffsetsWhitespace pins which spellings of an offset file without a checksum are read.
func TestOffsetsWhitespace(t *testing.T) {
	for text, ok := range map[string]bool{
		"0\n1\nt 0 7\n":       true,
		"0\r\n1\r\nt 0 7\n":   true,
		" 0 \n 1 \nt  0\t7\n": true,
		"0\n01\nt 0 7\n":      true,
		"0\r\n1\r\nt 0 7\r\n": false, // whitespace at the end is taken for a checksum
		"0\n1\nt 0 7 \n":      false,
		"0\n1\nt 0 7\n\n":     false,
		"0\n1\nt 0 7":         false,
		"0\n":                 false,
	} {
		got, err := DecodeOffsets([]byte(text))
		if (err == nil) != ok || ok && !maps.Equal(got, Offsets{{"t", 0}: 7}) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
