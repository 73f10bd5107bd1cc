package tidy

import (
	"bytes"
	"go/ast"
	"go/format"
	"strings"
	"testing"
	"unicode/utf8"
)

// Caps of one file, one function and one line. A file past its cap hides a second idea that wants its own file.
// Blank lines and comments do not count, so that no cap is a reason to pack code.
const (
	fileLinesMax     = 500
	testFileLinesMax = 900
	funcLinesMax     = 80
	lineColumnsMax   = 120
)

// TestSizes holds files, functions and lines to their caps; generated data in one unbroken word may be longer.
func TestSizes(t *testing.T) {
	for _, s := range sources(t) {
		lines := strings.Split(strings.TrimSuffix(string(s.text), "\n"), "\n")
		limit := fileLinesMax
		if s.test {
			limit = testFileLinesMax
		}
		if n := codeLines(lines); n > limit {
			t.Errorf("%s: %d lines of code, at most %d", s.path, n, limit)
		}
		for i, l := range lines {
			if utf8.RuneCountInString(l) > lineColumnsMax && strings.ContainsAny(strings.TrimSpace(l), " \t") {
				t.Errorf("%s:%d: %d columns, at most %d", s.path, i+1, utf8.RuneCountInString(l), lineColumnsMax)
			}
		}
		if !s.test {
			functions(t, s, lines)
		}
	}
}

func codeLines(lines []string) (n int) {
	for _, l := range lines {
		if l = strings.TrimSpace(l); l != "" && !strings.HasPrefix(l, "//") {
			n++
		}
	}
	return n
}

func functions(t *testing.T, s *source, lines []string) {
	for _, d := range s.file.Decls {
		f, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		n := codeLines(lines[s.fset.Position(f.Pos()).Line-1 : s.fset.Position(f.End()).Line])
		if n > funcLinesMax {
			t.Errorf("%s: function %s has %d lines of code, at most %d", s.at(f), f.Name.Name, n, funcLinesMax)
		}
	}
}

// TestFormatted holds every file to gofmt.
func TestFormatted(t *testing.T) {
	for _, s := range sources(t) {
		want, err := format.Source(s.text)
		if err != nil {
			t.Errorf("%s: %v", s.path, err)
		} else if !bytes.Equal(want, s.text) {
			t.Errorf("%s: gofmt would change it", s.path)
		}
	}
}
