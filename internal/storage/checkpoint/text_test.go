package checkpoint

import "testing"

// TestFaultPositions pins which spellings are read, the entries that precede a fault, and its position.
func TestFaultPositions(t *testing.T) {
	const none = -1
	for text, want := range map[string]struct {
		entries int
		pos     int64
	}{
		"":                  {0, none},
		"0\n0\n":            {0, none},
		"0\n1\n3 7\n":       {1, none},
		"0\r\n1\r\n3 7\n":   {1, none},
		" 0 \n 1 \n3 \t7\n": {1, none},
		"0\n01\n3 7\n":      {1, none},
		"0\r\n1\r\n3 7\r\n": {1, 0}, // whitespace at the end is taken for a checksum
		"0\n1\n3 7 \n":      {1, 0},
		"0\n1\n3 7\n\n":     {1, 8},
		"0\n1\n3 7":         {0, 4},
		"0\n":               {0, 2},
		"1\n0\n":            {0, 0},
		"0\nx\n":            {0, 2},
		"0\n2\n3 7\n":       {1, 8},
		"0\n2\n3 7\n4 x\n":  {1, 8},
		"0\n2\n3 7\n3 9\n":  {1, 8},
	} {
		got, fault := DecodeEpochs([]byte(text))
		pos := int64(none)
		if fault != nil {
			pos = fault.Pos
		}
		if len(got) != want.entries || pos != want.pos {
			t.Errorf("%q: %v, fault at %d (%v), want %+v", text, got, pos, fault, want)
		}
	}
}
