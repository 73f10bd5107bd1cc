package metrics

import (
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// labelText turns a name that a client chose into a label value. Printable UTF-8 of up to labelTextMax bytes stays as
// it is. Any other name is escaped as in a Go string and cut, and ends in "#" and a hash of the whole name, which keeps
// it apart from names that look the same after that.
func labelText(s string) string {
	if len(s) <= labelTextMax && utf8.ValidString(s) && !strings.ContainsFunc(s, unprintable) {
		return s
	}

	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // never fails
	suffix := fmt.Sprintf("#%016x", h.Sum64())

	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		piece := s[:size]
		invalid := r == utf8.RuneError && size == 1
		if invalid || unprintable(r) {
			quoted := strconv.Quote(piece)
			piece = quoted[1 : len(quoted)-1]
		}

		if b.Len()+len(piece)+len(suffix) > labelTextMax {
			break
		}
		b.WriteString(piece)
		s = s[size:]
	}
	return b.String() + suffix
}

// unprintable reports whether r can control a terminal or reorder text. The zero-width joiners are ordinary spelling
// in Persian, in Indic scripts and in emoji.
func unprintable(r rune) bool { return !unicode.IsGraphic(r) && !unicode.Is(unicode.Join_Control, r) }
