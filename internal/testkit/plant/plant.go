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
// A plant that does not fit fails the test, which goes on so that it names all such plants.
func (o Overlay) Add(t *testing.T, name, path, right, wrong string) {
	t.Helper()
	text, err := o.textWith(path, right)
	if err != nil {
		t.Errorf("the plant %q no longer fits the source, so adapt it: %v", name, err)
		return
	}

	wrong = strings.NewReplacer("@", right, "PLANT", fmt.Sprintf("(planted == %q)", name)).Replace(wrong)
	o[path] = strings.Replace(text, right, wrong, 1)

	dir := filepath.Dir(path)
	o[filepath.Join(dir, "planted.go")] = "package " + filepath.Base(dir) +
		`; import "os"; var planted = os.Getenv("PLANTED")`
}

// textWith returns a file's text with the plants so far, if it has one place for a further one.
func (o Overlay) textWith(path, right string) (string, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	if n := strings.Count(string(source), right); n != 1 {
		return "", fmt.Errorf("%s has %q %d times, and must have it once", path, right, n)
	}

	text := cmp.Or(o[path], string(source))
	if !strings.Contains(text, right) {
		return "", fmt.Errorf("another plant has replaced %q in %s", right, path)
	}
	return text, nil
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

	// The tag is that of `make test`: without it, a mutex of franz-go can stop a simulated clock.
	build := exec.CommandContext(t.Context(), "go", "test", "-tags=synctests", "-vet=off", "-ldflags=-w", "-c",
		"-overlay", overlay, "-o", binary, pkg)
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
