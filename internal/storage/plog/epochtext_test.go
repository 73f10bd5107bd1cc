package plog

import (
	"slices"
	"testing"
)

// TestEpochsWhitespace pins which spellings of a leader epoch checkpoint without a checksum are read.
func TestEpochsWhitespace(t *testing.T) {
	for text, ok := range map[string]bool{
		"0\n1\n3 7\n":       true,
		"0\r\n1\r\n3 7\n":   true,
		" 0 \n 1 \n3 \t7\n": true,
		"0\n01\n3 7\n":      true,
		"0\r\n1\r\n3 7\r\n": false, // whitespace at the end is taken for a checksum
		"0\n1\n3 7 \n":      false,
		"0\n1\n3 7\n\n":     false,
		"0\n1\n3 7":         false,
		"0\n":               false,
	} {
		got, err := decodeEpochs([]byte(text))
		if (err == nil) != ok || ok && !slices.Equal(got, []epochStart{{3, 7}}) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
