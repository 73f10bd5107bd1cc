package policy

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var plants = flag.Bool("plants", false, "build and run the planted violations of M13")

// Each violation is planted in a copy of the code, and the other tests must then report M13.
func TestCanaryPolicy(t *testing.T) {
	for _, p := range []struct{ name, file, right, wrong string }{
		{"defaults are not copied", "settingsync.go", "all[topic] = s\n",
			"maps.DeleteFunc(s, func(k, _ string) bool { return d.own[k] == `` }); all[topic] = s\n"},
		{"replication is copied", "settings.go", `"min.insync.replicas", `, ""},
		{"no DENY", "aclsync.go", "!scope.covers(a)", "!scope.covers(a) || a.Permission == auth.Deny"},
		{"ALLOW before DENY", "aclsync.go", "inOrder(missing, auth.Deny", "inOrder(missing, auth.Allow"},
		{"created but not remembered", "aclsync.go", "err := remember(copied);", "err := error(nil);"},
		{"the target's own are deleted", "aclsync.go", "without(copied, want)", "without(have, want)"},
		{"an open target", "aclsync.go", "nil, nil, ErrNoAuthorizer", "nil, nil, nil"},
	} {
		t.Run(p.name, func(t *testing.T) {
			text, err := os.ReadFile(p.file)
			if err != nil || strings.Count(string(text), p.right) != 1 {
				t.Fatalf("%s must have %q once: %v", p.file, p.right, err)
			}
			if !*plants {
				t.Skip("-plants builds and runs it")
			}
			planted, overlay := filepath.Join(t.TempDir(), "planted.go"), filepath.Join(t.TempDir(), "overlay.json")
			list, err := json.Marshal(map[string]any{"Replace": map[string]string{p.file: planted}})
			must(t, err)
			must(t, os.WriteFile(overlay, list, 0o600))
			must(t, os.WriteFile(planted, []byte(strings.Replace(string(text), p.right, p.wrong, 1)), 0o600))
			out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay).CombinedOutput()
			if !strings.Contains(string(out), "M13: ") {
				t.Errorf("the violation went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
