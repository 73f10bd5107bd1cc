package sekali_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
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
	unwanted := regexp.MustCompile(`(?m)^(go\.etcd\.io/.*|google\.golang\.org/grpc.*|net/http/pprof|os/signal|testing)$`)
	if found := unwanted.FindAllString(deps, -1); found != nil {
		t.Errorf("the package links %q", found)
	}
}

// Each import is tried in a program of its own. Programs rely on the routes that package broker has always put on the
// default mux, but the root package leaves them out. Nothing else may change.
func TestWhatAnImportChanges(t *testing.T) {
	const profiles = "/debug/pprof/ /debug/pprof/cmdline /debug/pprof/profile /debug/pprof/symbol /debug/pprof/trace "
	const rest = `/debug/vars]
flags [] metrics []
gc 123 4000000000 threads 3 mutex profile 0
log *slog.defaultHandler 3 true
`
	const delta = "200 OK attachment; filename=\"heap-delta\"\n"
	without, with := strings.Repeat("routes ["+rest, 2), strings.Repeat("routes ["+profiles+rest, 2)
	for files, want := range map[string]string{
		"root.go":            without,
		"broker.go":          with + delta,
		"broker.go pprof.go": with + delta,
	} {
		program := filepath.Join(t.TempDir(), "host")
		build := []string{"build", "-ldflags=-s -w", "-o", program, "report.go"}
		goCommand(t, "testdata/host", append(build, strings.Fields(files)...)...)
		cmd := exec.CommandContext(t.Context(), program, t.TempDir())
		cmd.Env, cmd.Stderr = []string{"GOGC=123", "GOMEMLIMIT=4000000000", "GOMAXPROCS=3"}, t.Output()
		if got, err := cmd.Output(); err != nil || string(got) != want {
			t.Errorf("%s: %v; the output is\n%s\nwant\n%s", files, err, got, want)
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

// The page's commands make a module outside the checkout, its code is built there, and the output is the page's.
func TestThePage(t *testing.T) {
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
		got += goCommand(t, dir, args...)
	}
	testTime := regexp.MustCompile(`(?m)^ok\s+(\S+)\s.*$`)
	got = testTime.ReplaceAllString(got, "ok $1")
	want := testTime.ReplaceAllString(strings.Join(blocks["text"], ""), "ok $1")
	if got != want || want == "" {
		t.Errorf("the output is\n%s\nthe page shows\n%s", got, want)
	}
}
