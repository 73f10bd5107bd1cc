package policy

import (
	"flag"
	"strings"
	"testing"

	"sekali/internal/testkit/plant"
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
			overlay := plant.Overlay{}
			overlay.Add(t, p.name, "../policy/"+p.file, p.right, p.wrong)
			if !*plants {
				t.Skip("-plants builds and runs it")
			}
			if out, err := overlay.Build(t).Run(t, p.name, "-test.timeout=10m"); !strings.Contains(out, "M13: ") {
				t.Errorf("the violation went unnoticed: %v\n%s", err, out)
			}
		})
	}
}
