package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
	"testing"
)

// citedTest is a test's name in backquotes, after the name of its package or alone.
var citedTest = regexp.MustCompile("(?:(?:\\| |, |; |^)([a-z]+) )?`(Test\\w+)`")

// TestCitedTestsExist: the tests that the tables of failures name are there, and no row of the matrix lacks one.
func TestCitedTestsExist(t *testing.T) {
	exists := map[string]bool{}
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test {
				exists[" "+f.Name.Name], exists[path.Base(s.pkg)+" "+f.Name.Name] = true, true
			}
		}
	}
	rows := 0
	for _, name := range []string{"docs/cases.md", "docs/cluster.md"} {
		inMatrix := false
		for _, l := range lines(t, name) {
			cited := citedTest.FindAllStringSubmatch(l, -1)
			for _, m := range cited {
				if !strings.HasPrefix(l, "|") {
					m[1] = "" // in prose any word may come before it
				}
				if !exists[m[1]+" "+m[2]] {
					t.Errorf("%s: there is no test %s %s", name, m[1], m[2])
				}
			}
			if inMatrix && strings.HasPrefix(l, "| ") {
				if rows++; len(cited) == 0 {
					t.Errorf("%s: this row names no test: %s", name, l)
				}
			}
			inMatrix = strings.HasPrefix(l, "| failure |") || inMatrix && strings.HasPrefix(l, "|")
		}
	}
	if rows == 0 {
		t.Error("docs/cluster.md has no table of failures")
	}
}
