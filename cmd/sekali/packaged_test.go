package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPackagedSettings: the daemon accepts the files that the packages install, the defaults that server.properties
// shows are the defaults, and its example is valid.
func TestPackagedSettings(t *testing.T) {
	resolved := func(text string) (settings []string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "server.properties")
		ok(t, os.WriteFile(file, []byte(text), 0o600))
		code, out, errs := command("", "serve", "--config", file, "--print-config")
		if code != exitOK {
			t.Fatalf("status %d: %s\n%s", code, errs, text)
		}
		return regexp.MustCompile(`(?m)^[a-z].*$`).FindAllString(out, -1)
	}
	packaged := func(name string) string {
		b, err := os.ReadFile("../../packaging/" + name)
		ok(t, err)
		return string(b)
	}
	uncomment := func(text string) string { return regexp.MustCompile(`(?m)^#([a-z])`).ReplaceAllString(text, "$1") }

	resolved(packaged("container.properties"))
	defaults, example, found := strings.Cut(packaged("server.properties"), "# An example")
	if !found {
		t.Fatal("server.properties has no example")
	}
	want := strings.Join(resolved(defaults), "\n") + "\n"
	for _, line := range resolved(uncomment(defaults)) {
		if !strings.Contains(want, line+"\n") {
			t.Errorf("server.properties shows %s, which is not the default", line)
		}
	}
	resolved(uncomment("#" + example))
}
