package tidy

import (
	"go/ast"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// removers are the functions and methods through which a file, a part of one or an object goes. They are found by name,
// so the list also has calls that only change memory.
var removers = []string{
	"Remove", "RemoveAll", "RemoveObject", "RemoveObjects", "Unlink", "Unlinkat", "Rmdir", "Truncate", "Ftruncate",
	"Delete", "DeleteBefore", "DeleteTopic", "DeleteTopics", "DeleteUnflushed", "BeginDelete", "Retire",
	"deleteAsLeader",
}

// notProduct are the folders whose code never runs on a user's data.
var notProduct = []string{"bench", "compat", "fuzz", "sekalitest", "meta/metatest", "cmd/demo", "internal/testkit",
	"internal/localcluster"}

// countRemovals returns how many of the removers a file calls, and how often it opens a file with O_TRUNC.
func countRemovals(s *source) (n int) {
	imports := localNames(s)
	ast.Inspect(s.file, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			sel, ok := call.Fun.(*ast.SelectorExpr)
			if !ok || !slices.Contains(removers, sel.Sel.Name) {
				return true
			}
			if id, ok := sel.X.(*ast.Ident); ok && slices.Contains([]string{"slices", "container/heap"}, imports[id.Name]) {
				return true
			}
			n++
		} else if sel, ok := node.(*ast.SelectorExpr); ok && sel.Sel.Name == "O_TRUNC" {
			n++
		}
		return true
	})
	return n
}

// TestRemovalsAreListed fails when the product gains a call that can delete, until someone has said under which row of
// docs/reference/data-loss.md it falls.
func TestRemovalsAreListed(t *testing.T) {
	list, err := os.ReadFile("testdata/removals.txt")
	if err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../../../docs/reference/data-loss.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]int{}
	for line := range strings.Lines(string(list)) {
		line = strings.TrimSpace(line)
		if row, ok := strings.CutPrefix(line, "row: "); ok && !strings.Contains(string(manual), "\n| "+row+" |") {
			t.Errorf("docs/reference/data-loss.md has no row %q", row)
		} else if file, count, _ := strings.Cut(line, " "); strings.HasSuffix(file, ".go") {
			n, _ := strconv.Atoi(count)
			listed[file] += n
		}
	}
	for _, s := range sources(t) {
		if s.test || under(s.pkg, notProduct) {
			continue
		}
		if n := countRemovals(s); n != listed[s.path] {
			t.Errorf("%s has %d calls that may delete, and testdata/removals.txt lists %d: say there who orders them",
				s.path, n, listed[s.path])
		}
		delete(listed, s.path)
	}
	for _, file := range slices.Sorted(maps.Keys(listed)) {
		t.Errorf("testdata/removals.txt lists %s, which is not in the product", file)
	}
}
