package tidy

import (
	"go/doc"
	"slices"
	"strings"
	"testing"
)

// engine is the packages that another program can build a log from.
var engine = strings.Fields("batch pidmap segment index coord")

// TestEngineExamples: each package of the engine has an example that runs, and that another program can copy.
func TestEngineExamples(t *testing.T) {
	shown := map[string]bool{}
	for _, s := range sources(t) {
		examples := doc.Examples(s.file)
		if !slices.Contains(engine, s.pkg) || len(examples) == 0 {
			continue
		}

		// The documentation shows only such a file whole.
		if s.file.Name.Name != s.pkg+"_test" || len(examples) != 1 || examples[0].Output == "" {
			t.Errorf("%s must be of package %s_test, and have one example with its output", s.path, s.pkg)
		}
		for _, imp := range s.file.Imports {
			if strings.Contains(imp.Path.Value, "/internal/") {
				t.Errorf("%s: no other program can import %s", s.at(imp), imp.Path.Value)
			}
		}
		shown[s.pkg] = true
	}

	for _, pkg := range engine {
		if !shown[pkg] {
			t.Errorf("%s has no example", pkg)
		}
	}
}
