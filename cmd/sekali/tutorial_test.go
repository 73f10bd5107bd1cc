package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"sekali/internal/localcluster"
)

// TestTutorial runs the commands and the program of docs/tutorial.md, and compares their output with the page. The test
// binary stands in for ./sekali, and the test itself starts the daemon, on a free port.
func TestTutorial(t *testing.T) {
	page, err := os.ReadFile("../../docs/tutorial.md")
	ok(t, err)
	program := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindStringSubmatch(string(page))
	steps := manualSteps(string(page))
	if program == nil || len(steps) < 10 || steps[0].command != "make run" {
		t.Fatalf("the page needs a program, and steps that begin with make run: %q", steps)
	}
	self, err := os.Executable()
	ok(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()

	dir := t.TempDir()
	serve := func(_ *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		words := "serve --admin none --listen " + n.Addr + " --data " + n.Dir +
			" --set transaction.state.log.num.partitions=1 --set offsets.topic.num.partitions=1"
		return []string{"env", aloneVar + "=" + words, self}, nil
	}
	c, err := localcluster.StartNodes(ctx, dir, 1, serve)
	ok(t, err)
	defer func() { ok(t, c.Close()) }()
	n := c.Nodes[0]
	local := strings.NewReplacer("127.0.0.1:9092", n.Addr, "/tmp/tutorial", `"$WORK"`, "./sekali", "sekali",
		"data/", `"$DATA"/`, "go build", "go build -ldflags=-s") // symbols take long to link
	ok(t, os.WriteFile(filepath.Join(dir, "worker.go"), []byte(local.Replace(program[1])), 0o600))

	for _, step := range steps[1:] {
		switch step.command {
		case "make run":
			for ; !n.Exited(); time.Sleep(time.Millisecond) {
				ok(t, ctx.Err())
			}
			ok(t, n.Start())
			ok(t, c.AwaitInSync(ctx))
		default:
			script := "sekali() { " + aloneVar + `="$*" "$SELF"; }; ` + local.Replace(step.command)
			var errs strings.Builder
			cmd := exec.CommandContext(ctx, "sh", "-c", script)
			cmd.Dir, cmd.Stderr, cmd.WaitDelay = "../..", &errs, time.Minute
			cmd.Env = append(os.Environ(), "SEKALI_BOOTSTRAP="+n.Addr, "SELF="+self, "WORK="+dir, "DATA="+n.Dir,
				"GORACE=atexit_sleep_ms=0")
			out, err := cmd.Output()
			if want := strings.Join(step.output, "\n"); err != nil || strings.TrimSpace(string(out)) != want {
				t.Fatalf("%s: %v\n%s\nIt prints\n%s\nThe page shows\n%s", step.command, err, &errs, out, want)
			}
		}
	}
}
