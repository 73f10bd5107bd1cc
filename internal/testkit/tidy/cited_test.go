package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// coverage is the page that names the tests of each failure.
const coverage = "fuzz/cluster/README.md"

// citedTest is a test's name in backquotes, after the name of its package or alone.
var citedTest = regexp.MustCompile("(?:(?:\\| |, |; |^)([a-z]+) )?`(Test\\w+)`")

// TestCitedTestsExist: every test that coverage names exists.
func TestCitedTestsExist(t *testing.T) {
	exists := map[string]bool{}
	for _, s := range sources(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && s.test {
				exists[" "+f.Name.Name], exists[path.Base(s.pkg)+" "+f.Name.Name] = true, true
			}
		}
	}
	for _, l := range lines(t, coverage) {
		for _, m := range citedTest.FindAllStringSubmatch(l, -1) {
			if !strings.HasPrefix(l, "|") {
				m[1] = "" // in prose any word may come before it
			}
			if !exists[m[1]+" "+m[2]] {
				t.Errorf("%s: there is no test %s %s", coverage, m[1], m[2])
			}
		}
	}
}

// TestEveryFailureHasATest: each failure that docs/cluster.md lists under "What each failure costs" has a row in
// coverage that names a test.
func TestEveryFailureHasATest(t *testing.T) {
	page := strings.Join(lines(t, "docs/cluster.md"), "\n")
	_, section, _ := strings.Cut(page, "\n## What each failure costs\n")
	items := strings.Split(section, "\n- ")[1:]
	if len(items) == 0 {
		t.Fatal("docs/cluster.md has no list of failures")
	}

	cases := lines(t, coverage)
	for _, item := range items {
		failure, _, _ := strings.Cut(strings.TrimPrefix(item, "**"), "**")
		covers := func(c string) bool { return strings.HasPrefix(c, "| "+failure+" | ") && citedTest.MatchString(c) }
		if !slices.ContainsFunc(cases, covers) {
			t.Errorf("%s has no row that begins with %q and names a test", coverage, failure)
		}
	}
}
