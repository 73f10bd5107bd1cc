package sekali_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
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
	if !strings.Contains(deps, "\nsekali/broker\n") {
		t.Fatalf("the list lacks the broker:\n%s", deps)
	}
	unwanted := regexp.MustCompile(`(?m)^(go\.etcd\.io/.*|google\.golang\.org/grpc.*|net/http/pprof|os/signal|testing)$`)
	if found := unwanted.FindAllString(deps, -1); found != nil {
		t.Errorf("the package links %q", found)
	}
}

func TestHostIsUnchanged(t *testing.T) {
	state := func() [4]int64 {
		percent := debug.SetGCPercent(100)
		debug.SetGCPercent(percent)
		sockets := int64(0)
		files, _ := filepath.Glob("/proc/self/fd/*") // none where there is no /proc
		for _, file := range files {
			if target, _ := os.Readlink(file); strings.HasPrefix(target, "socket:") {
				sockets++
			}
		}
		return [...]int64{int64(percent), debug.SetMemoryLimit(-1), int64(runtime.GOMAXPROCS(0)), sockets}
	}
	before := state()
	b := open(t)
	b.topic("t", 1, window)
	b.put("t", named("a"))
	if after := state(); after != before {
		t.Errorf("GC percent, memory limit, threads and sockets went from %v to %v", before, after)
	}
	// Not /debug/vars: the Prometheus client imports expvar, as the documentation says.
	for _, path := range []string{"/debug/pprof/", "/debug/requests", "/metrics"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("the default mux serves %s", pattern)
		}
	}
	families, err := prometheus.DefaultGatherer.Gather()
	b.is("gather", err, nil)
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "sekali") {
			t.Errorf("the default registry has %s", f.GetName())
		}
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
