// Package released compares the exported Go API with that of each release. It is a module of its own, so that apidiff
// stays out of the product's go.mod.
package released

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/txtar"
)

// releases are the released commits, the latest last.
var releases = []string{"10ec83b", "a2ef75b", "69d2d2b", "8670882", "1b3c7a8", "60ee3ea", "afa5241"}

// movedSuites are folders of tests that had these paths in a release. They declared no name that a program could use.
var movedSuites = []string{"sekali/fuzz/mirror", "sekali/fuzz/queue", "sekali/fuzz/queueclients", "sekali/fuzz/tiering",
	"sekali/fuzz/tiersim"}

// listOf names the file with the declarations of the public packages at a release, as Go source without bodies.
func listOf(release string) string { return "testdata/" + release + ".txt" }

var record = flag.String("record", "", "checkout of the latest release: write its API to testdata")

// public loads the packages of the module in dir that another module can import.
func public(t *testing.T, dir string) []*types.Package {
	t.Helper()
	names, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedFiles}, "./...")
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, p := range names {
		if p.Name != "main" && len(p.GoFiles) > 0 && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			paths = append(paths, p.PkgPath)
		}
	}
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: mode}, paths...)
	if err != nil {
		t.Fatal(err)
	}
	var out []*types.Package
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			t.Fatalf("%s: %v", p.PkgPath, p.Errors)
		}
		out = append(out, p.Types)
	}
	slices.SortFunc(out, func(a, b *types.Package) int { return strings.Compare(a.Path(), b.Path()) })
	return out
}

// breaks lists the changes from before to after that can stop a program from compiling.
func breaks(before, after []*types.Package) []string {
	report := apidiff.ModuleChanges(
		&apidiff.Module{Path: "sekali", Packages: before}, &apidiff.Module{Path: "sekali", Packages: after})
	var out []string
	for _, c := range report.Changes {
		if !c.Compatible {
			out = append(out, c.Message)
		}
	}
	return out
}

// listed type-checks the list. It is an importer: public packages come from the list, all others from the present tree.
type listed struct {
	sources map[string][]byte
	known   map[string]*types.Package
}

func (l *listed) Import(path string) (*types.Package, error) {
	if p := l.known[path]; p != nil {
		return p, nil
	}
	source, ok := l.sources[path]
	if !ok {
		return nil, fmt.Errorf("the API of the release names %s, and the present one does not", path)
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, source, 0)
	if err != nil {
		return nil, err
	}
	p, err := (&types.Config{Importer: l, IgnoreFuncBodies: true}).Check(path, fset, []*ast.File{file}, nil)
	l.known[path] = p
	return p, err
}

// read gives the packages of a list; now supplies what they import besides one another.
func read(t *testing.T, a *txtar.Archive, now []*types.Package) []*types.Package {
	t.Helper()
	l := &listed{sources: map[string][]byte{}, known: map[string]*types.Package{}}
	for _, f := range a.Files {
		l.sources[f.Name] = f.Data
	}
	for todo := slices.Clone(now); len(todo) > 0; todo = todo[1:] {
		for _, dependency := range todo[0].Imports() {
			if path := dependency.Path(); l.sources[path] == nil && l.known[path] == nil {
				l.known[path] = dependency
				todo = append(todo, dependency)
			}
		}
	}
	var out []*types.Package
	for _, f := range a.Files {
		p, err := l.Import(f.Name)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, p)
	}
	return out
}

func TestAPI(t *testing.T) {
	if *record != "" {
		write(t, listOf(releases[len(releases)-1]), public(t, *record))
	}
	now := public(t, "../../..")
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { compare(t, listOf(release), now) })
	}
}

func compare(t *testing.T, list string, now []*types.Package) {
	archive, err := txtar.ParseFile(list)
	if err != nil {
		t.Fatal(err)
	}
	before := read(t, archive, now)
	if !slices.ContainsFunc(before, func(p *types.Package) bool {
		return p.Path() == "sekali/broker" && p.Scope().Lookup("Open") != nil
	}) {
		t.Fatalf("%s lacks broker.Open", list)
	}
	before = slices.DeleteFunc(before, func(p *types.Package) bool {
		return slices.Contains(movedSuites, p.Path()) && p.Scope().Len() == 0
	})
	for _, message := range breaks(before, now) {
		t.Error(message)
	}
}

// write records the list, if it says all that apidiff can see of the packages.
func write(t *testing.T, list string, pkgs []*types.Package) {
	t.Helper()
	archive := &txtar.Archive{Comment: []byte("The exported Go API of the release. Generated: go test -record CHECKOUT\n")}
	for _, p := range pkgs {
		archive.Files = append(archive.Files, txtar.File{Name: p.Path(), Data: declarations(p)})
	}
	again := read(t, archive, pkgs)
	if lost := append(breaks(pkgs, again), breaks(again, pkgs)...); len(lost) > 0 {
		t.Fatalf("the list differs from the packages: %q", lost)
	}
	if err := os.WriteFile(list, txtar.Format(archive), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestBreaksAreFound shows that the comparison can fail.
func TestBreaksAreFound(t *testing.T) {
	check := func(source string) []*types.Package {
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, "p.go", "package p\n"+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := new(types.Config).Check("sekali/p", fset, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return []*types.Package{pkg}
	}
	for _, c := range []struct {
		before, after string
		broken        bool
	}{
		{"func F() {}", "", true},
		{"func F() {}", "func F(int) {}", true},
		{"const C = 1", "const C = 2", true},
		{"type I interface{ A() }", "type I interface{ A(); B() }", true},
		{"type S struct{ A int }", "type S struct{ A int; B []int }", true},
		{"type S struct{ A int }", "type S struct{ A, B int }; func F() {}", false},
	} {
		if got := breaks(check(c.before), check(c.after)); (len(got) > 0) != c.broken {
			t.Errorf("%q to %q: breaks %q", c.before, c.after, got)
		}
	}
}
