package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
)

// TestDescribeBuild: each way to build names its version and its commit.
func TestDescribeBuild(t *testing.T) {
	const commit, placeholder = "0123456789abcdef0123456789abcdef01234567", "$Format:%H %ct$\n"
	stamped := func(version, revision, modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: version},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: revision}, {Key: "vcs.modified", Value: modified}}}
	}
	bare := &debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}
	for name, c := range map[string]struct {
		got               build
		version, revision string
	}{
		"make without Go's stamp": {describeBuild("1.2.3", commit, placeholder, bare), "1.2.3", commit},
		"go build at a tag":       {describeBuild("", "", placeholder, stamped("v1.2.3", commit, "false")), "1.2.3", commit},
		"go build without a tag": {
			describeBuild("", "", placeholder, stamped("v0.0.0-20260102030405-0123456789ab", commit, "false")),
			"devel-0123456789ab", commit},
		"go build with changes": {
			describeBuild("", "", placeholder, stamped("v1.2.3+dirty", commit, "true")), "devel-0123456789ab-dirty", commit},
		"export of a tag":      {describeBuild("", "", commit+" 17 v1.2.3-rc1\n", bare), "1.2.3-rc1", commit},
		"export after a tag":   {describeBuild("", "", commit+" 17 v1.2.3-4-g0123456\n", bare), "devel-0123456789ab", commit},
		"export without a tag": {describeBuild("", "", commit+" 17 \n", nil), "devel-0123456789ab", commit},
		"export inside another repository": {
			describeBuild("", "", commit+" 17 \n", stamped("v9.0.0", "ffff", "true")), "devel-0123456789ab", commit},
		"nothing known": {describeBuild("", "", placeholder, bare), "devel", ""},
	} {
		if c.got.Version != c.version || c.got.Revision != c.revision {
			t.Errorf("%s: %+v, want %s of %q", name, c.got, c.version, c.revision)
		}
	}
}

// TestVersionScript: the version that make gives to a clone and to an export of it, before, at and after a tag.
func TestVersionScript(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	repo := t.TempDir()
	sh := func(script string) string {
		t.Helper()
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = repo
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + repo, "GIT_CONFIG_NOSYSTEM=1",
			"GIT_COMMITTER_DATE=2026-01-02T03:04:05Z"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	sh("git init -q; git config user.name test; git config user.email test@example.com; mkdir -p packaging cmd/sekali")
	for _, name := range []string{"packaging/version.sh", ".gitattributes"} {
		b, err := os.ReadFile("../../" + name)
		ok(t, err)
		ok(t, os.WriteFile(filepath.Join(repo, name), b, 0o600))
	}
	placeholder := archived
	if !strings.HasPrefix(placeholder, "$") { // this tree is an export itself
		placeholder = "$Format:%H %ct %(describe:tags=true)$\n"
	}
	ok(t, os.WriteFile(filepath.Join(repo, "cmd/sekali/archive.txt"), []byte(placeholder), 0o600))
	for _, c := range []struct{ do, want string }{
		{"echo 0.7.0 >VERSION; git add .; git commit -qm first", "0.7.0+git20260102030405.gHASH"},
		{"git tag v1.2.3-rc1", "1.2.3-rc1"},
		{"git commit -qm second --allow-empty", "1.2.3-rc1+git20260102030405.gHASH"},
	} {
		sh(c.do)
		commit := sh("git rev-parse HEAD")
		want := strings.Replace(c.want, "HASH", commit[:7], 1) + "\n" + commit
		const ask = "sh packaging/version.sh; sh packaging/version.sh commit"
		if got := sh(ask); got != want {
			t.Errorf("after %q: %q, want %q", c.do, got, want)
		}
		if got := sh("mkdir -p out; git archive HEAD | tar -xf - -C out; cd out; " + ask); got != want {
			t.Errorf("export after %q: %q, want %q", c.do, got, want)
		}
	}
	if got := sh("git tag v1.2.3; echo >>.gitattributes; sh packaging/version.sh"); !strings.HasSuffix(got, ".dirty") {
		t.Errorf("with changes: %q", got)
	}
}
