// Package plant builds tests with bugs planted in the product, to prove that they notice them.
// All plants share one build, and a run turns one of them on.
package plant

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Overlay is the changed text of source files, by path.
type Overlay map[string]string

// Add replaces a text that the file has once. In wrong, @ stands for that text, and PLANT is true in the plant's run.
func (o Overlay) Add(t *testing.T, name, path, right, wrong string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil || strings.Count(string(text), right) != 1 || !strings.Contains(cmp.Or(o[path], right), right) {
		t.Fatalf("%s: %s must have %q once, and no other plant may remove it: %v", name, path, right, err)
	}
	wrong = strings.NewReplacer("@", right, "PLANT", fmt.Sprintf("(planted == %q)", name)).Replace(wrong)
	o[path] = strings.Replace(cmp.Or(o[path], string(text)), right, wrong, 1)
	dir := filepath.Dir(path)
	o[filepath.Join(dir, "planted.go")] = "package " + filepath.Base(dir) +
		`; import "os"; var planted = os.Getenv("PLANTED")`
}

// Binary is the tests of one package, compiled with plants.
type Binary struct{ path, dir string }

// Build compiles the tests of the current directory.
func (o Overlay) Build(t *testing.T) Binary {
	t.Helper()
	return o.BuildIn(t, ".")
}

// BuildIn compiles the tests of the package at a relative path. The binary lasts as long as t.
func (o Overlay) BuildIn(t *testing.T, pkg string) Binary {
	t.Helper()
	dir, replace := t.TempDir(), map[string]string{}
	for path, text := range o {
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, binary := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "planted.test")
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err = cmp.Or(err, os.WriteFile(overlay, list, 0o600)); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-ldflags=-w", "-c", "-overlay", overlay,
		"-o", binary, pkg)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return Binary{binary, pkg}
}

// Run runs the tests with one plant, and returns their output.
func (b Binary) Run(t *testing.T, name string, args ...string) (string, error) {
	run := exec.CommandContext(t.Context(), b.path, args...)
	run.Dir, run.Env = b.dir, append(os.Environ(), "PLANTED="+name)
	out, err := run.CombinedOutput()
	return string(out), err
}
