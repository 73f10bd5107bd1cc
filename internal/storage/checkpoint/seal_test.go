package checkpoint

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestSeal(t *testing.T) {
	const plain = "0\n2\norders 0 42\norders 1 7\n"
	sealed := Seal([]byte(plain))
	if got := strings.Fields(string(sealed)); !slices.Equal(got, strings.Fields(plain)) {
		t.Fatalf("%q", got)
	}
	for _, good := range [][]byte{sealed, []byte(plain), []byte("0\n0\n"), nil} {
		if err := Check(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	for i := range sealed {
		for bit := range 8 {
			bad := bytes.Clone(sealed)
			bad[i] ^= 1 << bit
			// Where the end is no longer blank it is a word too many, which the reader of the lines refuses.
			if Check(bad) == nil && len(strings.Fields(string(bad))) == len(strings.Fields(plain)) {
				t.Errorf("bit %d of byte %d: %q passes", bit, i, bad)
			}
		}
		if cut := sealed[:i]; i > 0 && sealed[i-1] != '\n' && Check(cut) == nil {
			t.Errorf("%q passes", cut)
		}
	}
}
