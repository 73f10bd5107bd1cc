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
	s = oneLine(s)
	if r := []rune(s); len(r) > cellMax {
		s = string(r[:cellMax]) + "…"
	}
	return s
}

func oneLine(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) || r == utf8.RuneError }) {
		return strconv.Quote(s)
	}
	return s
}

// Passage is a text in full, with its lines indented.
func Passage(s string) string {
	var b strings.Builder
	for line := range strings.Lines(s) {
		b.WriteString("    " + oneLine(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")) + "\n")
	}
	return b.String()
}

// Summary is the beginning of a text for a cell of an UncutTable, and tells whether that is the whole text.
func Summary(s string) (line string, whole bool) {
	s = strings.TrimSpace(s)
	line, _, _ = strings.Cut(s, "\n")
	line = strings.TrimSpace(fmt.Sprintf("%.*s", cellMax, line))
	if line != s {
		return line + " …", false
	}
	return line, true
}

// Table writes rows under a head, columns aligned.
func Table(w io.Writer, head []string, rows [][]string) error { return table(w, head, rows, Cell) }

// UncutTable is Table for sentences that may end in a command, which would mean something else if it were cut short.
func UncutTable(w io.Writer, head []string, rows [][]string) error {
	return table(w, head, rows, oneLine)
}

func table(w io.Writer, head []string, rows [][]string, cell func(string) string) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(head, "\t"))
	for _, r := range rows {
		cells := make([]string, len(r))
		for i, s := range r {
			cells[i] = cell(s)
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
