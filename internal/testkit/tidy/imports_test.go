package tidy

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

const module = "sekali"

// covers returns the length of the longest of some names that covers a package, or 0.
func covers(names, pkg string) (longest int) {
	for name := range strings.FieldsSeq(names) {
		// Only the broker has both a public and an internal folder.
		if under(pkg, []string{name}) || name != "broker" && under(pkg, []string{"internal/" + name}) {
			longest = max(longest, len(name))
		}
	}
	return longest
}

// layerOf returns an index of layers, or -1.
func layerOf(pkg string) int {
	layer, longest := -1, 0
	for i, l := range layers {
		if n := covers(l.packages, pkg); n > longest {
			layer, longest = i, n
		}
	}
	return layer
}

// thirdParty reports whether an import path names another module (its first element has a dot).
func thirdParty(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return strings.Contains(first, ".")
}

// testTools may be imported by the tests of any layer.
const testTools = ". testkit localcluster sekalitest fsck mirror metrics/prom vfs"

// breach says why a file may not have an import, or nothing.
func breach(s *source, path string) string {
	own, layer := under(path, []string{module}), layerOf(s.pkg)
	if own {
		path = cmp.Or(strings.TrimPrefix(path[len(module):], "/"), ".")
	}
	if !own && (!thirdParty(path) || s.test) || s.test && covers(testTools, path) > 0 || path == s.pkg ||
		layer == len(layers)-1 {
		return ""
	}
	if other := layerOf(path); own && other > layer {
		return fmt.Sprintf("the layer %q lies above %q", layers[other].name, layers[layer].name)
	}
	for _, b := range bans {
		if covers(b.packages, s.pkg) > 0 && covers(b.imports, path) > 0 {
			return b.why
		}
	}
	for imported, importers := range owners {
		if covers(imported, path) > 0 && covers(importers, s.pkg) == 0 && !s.test {
			return "only these may: " + importers
		}
	}
	return ""
}

// TestImportTable holds every import against the layers.
func TestImportTable(t *testing.T) {
	for _, s := range sources(t) {
		if layerOf(s.pkg) < 0 {
			t.Errorf("%s: package %s has no layer in layers_test.go", s.path, s.pkg)
			continue
		}
		for _, imp := range s.file.Imports {
			path := strings.Trim(imp.Path.Value, `"`)
			if why := breach(s, path); why != "" {
				t.Errorf("%s: %s may not import %s: %s", s.at(imp), s.pkg, path, why)
			}
		}
	}
}

// TestImportTableRefuses proves that the table test can fail: an upward, a sideways and a foreign import are refused.
func TestImportTableRefuses(t *testing.T) {
	for _, c := range []struct {
		pkg, path string
		test, ok  bool
	}{
		{"batch", module + "/internal/storage/plog", false, false},
		{"index", module + "/batch", false, false},
		{"internal/storage/plog", module + "/internal/storage/store", true, false},
		{"pidmap", "github.com/twmb/franz-go/pkg/kmsg", false, false},
		{"pidmap", "pgregory.net/rapid", true, true},
		{"internal/storage/plog", module + "/segment", false, true},
		{"internal/wire", "github.com/twmb/franz-go/pkg/kmsg", false, true},
		{"internal/group", module + "/internal/storage/store", false, false},
		{"internal/broker", module, false, false},
		{"internal/broker", module + "/internal/metrics/prom", false, false},
		{"internal/node", "go.etcd.io/etcd/server/v3", false, false},
		{"cmd/sekali", module + "/internal/testkit", false, false},
	} {
		if got := breach(&source{pkg: c.pkg, test: c.test}, c.path) == ""; got != c.ok {
			t.Errorf("%s importing %s: allowed %v, want %v", c.pkg, c.path, got, c.ok)
		}
	}
}
