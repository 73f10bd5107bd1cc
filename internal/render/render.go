// Package render formats names, bytes and tables for a terminal. Text from users cannot act as a control sequence.
package render

import (
	"encoding/base64"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// cellMax is how much of one name a table shows, in letters; JSON shows all of it.
const cellMax = 256

// Cell is a name as a table shows it: on one line, without what a terminal would take for a command.
func Cell(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) || r == utf8.RuneError }) {
		s = strconv.Quote(s)
	}
	if r := []rune(s); len(r) > cellMax {
		s = string(r[:cellMax]) + "…"
	}
	return s
}

// Table writes rows under a head, columns aligned.
func Table(w io.Writer, head []string, rows [][]string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(head, "\t"))
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, s := range r {
			cells[i] = Cell(s)
		}
		fmt.Fprintln(t, strings.Join(cells, "\t"))
	}
	return t.Flush()
}

// Text gives bytes as text, or as base64 where they are not text; null gives neither.
func Text(b []byte) (text, b64 *string) {
	if b == nil {
		return nil, nil
	}
	if utf8.Valid(b) {
		s := string(b)
		return &s, nil
	}
	s := base64.StdEncoding.EncodeToString(b)
	return nil, &s
}
