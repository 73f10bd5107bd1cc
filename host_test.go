package sekali_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
)

func goCommand(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &complaints)
	}
	return string(out)
}

// etcd is large, and the other packages change their program when they are linked or could take its signals.
func TestWhatIsLinked(t *testing.T) {
	deps := goCommand(t, ".", "list", "-deps", ".")
	if !strings.Contains(deps, "\nsekali/internal/broker\n") {
		t.Fatalf("the list lacks the broker:\n%s", deps)
	}
	unwanted := regexp.MustCompile(`(?m)^(go\.etcd\.io/.*|google\.golang\.org/grpc.*|github\.com/prometheus/.*|` +
		`expvar|net/http/pprof|os/signal|testing)$`)
	if found := unwanted.FindAllString(deps, -1); found != nil {
		t.Errorf("the package links %q", found)
	}
}

// The linker keeps whatever the initializer of a variable mentions, so one table of handlers would undo this.
func TestAClientLinksNoServer(t *testing.T) {
	slow.Test(t)
	program := filepath.Join(t.TempDir(), "client")
	goCommand(t, ".", "build", "-ldflags=-s -w", "-o", program, "./testdata/client")
	code, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	for function, want := range map[string]bool{
		"sekali/internal/front.Connect":         true,
		"sekali/internal/broker.(*Server).":     false,
		"sekali/internal/web/api.(*call).":      false,
		"sekali/internal/web/console.(*visit).": false,
		"html/template.(*Template).":            false,
	} {
		if got := bytes.Contains(code, []byte(function)); got != want {
			t.Errorf("%s is linked: %v", function, got)
		}
	}
}

// Each set of imports is tried in a program of its own. The root package changes nothing. Package broker adds the
// routes that programs rely on to the default mux, and metrics and profiles to the admin port.
func TestWhatAnImportChanges(t *testing.T) {
	slow.Sweep(t)
	const (
		all  = "/debug/pprof/ /debug/pprof/cmdline /debug/pprof/profile /debug/pprof/symbol /debug/pprof/trace /debug/vars"
		rest = `flags [] metrics []
gc 123 4000000000 threads 3 mutex profile 0
log *slog.defaultHandler 3 true
`
		help = `metrics and profiles are not linked into this program; add import _ "sekali/broker" to it` + "\n"
		bare = "/metrics 501\n" + help + "/debug/pprof/heap?seconds=1 501\n" + help
		full = "/metrics 200\nsekali_request_panics_total 0\n/debug/pprof/heap?seconds=1 200\n" +
			"attachment; filename=\"heap-delta\"\n"
	)
	for _, c := range []struct{ files, routes, admin string }{
		{"root.go", "", bare},
		{"root.go expvar.go", "/debug/vars", bare},
		{"root.go linkbroker.go pprof.go prometheus.go", all, full},
		{"broker.go", all, full},
	} {
		program := filepath.Join(t.TempDir(), "host")
		build := []string{"build", "-ldflags=-s -w", "-o", program, "report.go"}
		goCommand(t, "testdata/host", append(build, strings.Fields(c.files)...)...)
		cmd := exec.CommandContext(t.Context(), program, t.TempDir(), porttest.Peers(t, 1)[0])
		var logged strings.Builder
		cmd.Env, cmd.Stderr = []string{"GOGC=123", "GOMEMLIMIT=4000000000", "GOMAXPROCS=3"}, &logged
		want := "goroutines 1\n" + strings.Repeat("routes ["+c.routes+"]\n"+rest, 2) +
			"/healthz 200\n/console 200\n" + c.admin
		if got, err := cmd.Output(); err != nil || string(got) != want {
			t.Errorf("%s: %v; the output is\n%s%s\nwant\n%s", c.files, err, got, &logged, want)
		}
		if warned := strings.Contains(logged.String(), "serves no metrics"); warned != (c.admin == bare) {
			t.Errorf("%s: the log is\n%s", c.files, &logged)
		}
	}
}

func TestOpenMakesNoSocket(t *testing.T) {
	sockets := func() (n int) {
		files, _ := filepath.Glob("/proc/self/fd/*") // none where there is no /proc
		for _, file := range files {
			if target, _ := os.Readlink(file); strings.HasPrefix(target, "socket:") {
				n++
			}
		}
		return n
	}
	before := sockets()
	b := open(t)
	b.topic("t", 1, window)
	b.put("t", named("a"))
	if after := sockets(); after != before {
		t.Errorf("the sockets went from %d to %d", before, after)
	}
}

// goInWorkspace stands in for a go command with -mod=mod. That would compile the product again, because under
// -trimpath a required module's version is part of every path. So the module only has to resolve its imports by itself,
// and is built in a workspace with the checkout, which has no version there.
func goInWorkspace(t *testing.T, dir, checkout string, args []string) string {
	t.Helper()
	goCommand(t, dir, "list", "-mod=mod", "-deps", "-test", ".")

	t.Setenv("GOWORK", filepath.Join(t.TempDir(), "go.work"))
	defer t.Setenv("GOWORK", "off")
	goCommand(t, dir, "work", "init", dir, checkout)

	return goCommand(t, dir, args...)
}

// The page's commands make a module outside the checkout, its code is built there, and the output is the page's.
func TestThePage(t *testing.T) {
	slow.Test(t)
	page, err := os.ReadFile("docs/go.md")
	if err != nil {
		t.Fatal(err)
	}
	checkout, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	dir, blocks := t.TempDir(), map[string][]string{}
	for _, m := range regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$").FindAllStringSubmatch(string(page), -1) {
		blocks[m[1]] = append(blocks[m[1]], m[2])
	}
	for _, code := range blocks["go"] {
		name, _, _ := strings.Cut(strings.TrimPrefix(code, "// "), "\n")
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(name)), []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The checkout's sums and the modules that are already downloaded stand in for the network.
	sums, err := os.ReadFile("go.sum")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}

	t.Setenv("GOWORK", "off")
	var got string
	for line := range strings.Lines(strings.Join(blocks["sh"], "")) {
		args := strings.Fields(line)[1:]
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "/path/to/sekali", checkout)
		}
		if args[0] == "test" {
			args = slices.Insert(args, 1, "-vet=off") // it would analyze all dependencies again
		}
		if i := slices.Index(args, "-mod=mod"); i >= 0 {
			got += goInWorkspace(t, dir, checkout, slices.Delete(args, i, i+1))
		} else {
			got += goCommand(t, dir, args...)
		}
	}
	testTime := regexp.MustCompile(`(?m)^ok\s+(\S+)\s.*$`)
	got = testTime.ReplaceAllString(got, "ok $1")
	want := testTime.ReplaceAllString(strings.Join(blocks["text"], ""), "ok $1")
	if got != want || want == "" {
		t.Errorf("the output is\n%s\nthe page shows\n%s", got, want)
	}
}
