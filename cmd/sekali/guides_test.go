package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/testkit/porttest"
	"sekali/internal/testkit/slow"
)

// TestGuides runs the commands of each page of the manual that asks for it, in the page's order, and compares what they
// print with the page. "Commands in the manual" in fuzz/README.md has the rules for authors.
func TestGuides(t *testing.T) {
	slow.Test(t)
	checkout, err := filepath.Abs("../..")
	ok(t, err)
	pages, err := filepath.Glob(checkout + "/docs/*.md")
	ok(t, err)
	references, err := filepath.Glob(checkout + "/docs/reference/*.md")
	ok(t, err)

	readme, err := os.ReadFile(checkout + "/README.md")
	ok(t, err)

	var tested []string
	for _, path := range slices.Concat(pages, references) {
		text, err := os.ReadFile(path)
		ok(t, err)
		mark := testedMark.FindStringSubmatch(string(text))
		if mark == nil {
			continue
		}

		name := strings.TrimSuffix(strings.TrimPrefix(path, checkout+"/"), ".md")
		name = strings.TrimPrefix(name, "docs/")
		tested = append(tested, name)
		if name == "tutorial" { // its reader comes from the README, and still has that page's node and data
			text = slices.Concat(readme, text)
		}

		t.Run(name, func(t *testing.T) {
			t.Parallel()
			followGuide(t, checkout, string(text), mark[1], mark[2])
		})
	}

	if !slices.Contains(tested, "tutorial") {
		t.Errorf("the tutorial is not among the tested pages: %q", tested)
	}
}

// followGuide does what a reader of the page does. The kind and the command are those of the page's mark.
func followGuide(t *testing.T, checkout, page, kind, command string) {
	if kind == "if" && exec.Command("bash", "-c", command).Run() != nil {
		t.Skipf("the page needs: %s", command)
	}
	steps := guideSteps(page)
	if len(steps) == 0 {
		t.Fatal("the page has no line that begins with $")
	}
	if kind == "after" {
		steps = append([]guideStep{{command: command}}, steps...)
	}

	sh := openGuideShell(t, checkout, page)
	for _, step := range steps {
		// A reader pastes a whole block, so within one the page itself has to wait.
		if !step.sameBlock {
			sh.awaitDaemons()
		}

		if step.file != "" {
			sh.save(step.file, step.lines)
		} else {
			sh.enter(step.command, step.lines)
		}
	}
}

// guideShell is a reader's shell, in an empty directory. The test binary stands in for sekali, and each loopback
// address of the page is replaced by a free one.
type guideShell struct {
	t       *testing.T
	ctx     context.Context
	page    string
	dir     string // the working directory
	outputs string // the directory of the commands' output files
	keys    io.Writer
	status  *bufio.Reader
	addrs   map[string]string // by the page's port
	entered int
	awaited []string // the output files of daemons that may not be ready yet
}

func openGuideShell(t *testing.T, checkout, page string) *guideShell {
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Minute)
	t.Cleanup(cancel)

	// The directory's name is short, because a data directory holds a socket, whose path has a limit.
	dir, err := os.MkdirTemp("", "guide")
	ok(t, err)
	t.Cleanup(func() { ok(t, os.RemoveAll(dir)) })
	sh := &guideShell{t: t, ctx: ctx, page: page, dir: dir, outputs: t.TempDir(), addrs: map[string]string{}}

	self, err := os.Executable()
	ok(t, err)
	ok(t, os.Symlink(self, filepath.Join(dir, "sekali")))

	bash := exec.CommandContext(ctx, "bash", "--noprofile", "--norc")
	bash.Dir = dir
	bash.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	bash.Env = append(os.Environ(),
		"PATH="+dir+":"+os.Getenv("PATH"),
		"CHECKOUT="+checkout,
		"SEKALI_BOOTSTRAP="+sh.localize("127.0.0.1:9092"),
		"NO_PROXY=*",
		"GORACE=atexit_sleep_ms=0")
	sh.keys, err = bash.StdinPipe()
	ok(t, err)
	status, err := bash.StdoutPipe()
	ok(t, err)
	sh.status = bufio.NewReader(status)
	ok(t, bash.Start())

	t.Cleanup(func() {
		// The shell outlives its jobs, so that none writes to the directory while that is removed.
		_, _ = io.WriteString(sh.keys, "kill -9 $(jobs -p); wait; kill -9 0\n") // it may have timed out
		_ = bash.Wait()
		_ = syscall.Kill(-bash.Process.Pid, syscall.SIGKILL)
	})
	return sh
}

var loopback = regexp.MustCompile(`(?:127\.0\.0\.1|localhost):(\d+)`)

// localize gives a text of the page this shell's addresses, and its own /tmp.
func (sh *guideShell) localize(text string) string {
	text = strings.ReplaceAll(text, "/tmp/", sh.dir+"/")

	return loopback.ReplaceAllStringFunc(text, func(addr string) string {
		_, port, _ := strings.Cut(addr, ":")
		if sh.addrs[port] == "" {
			sh.addrs[port] = porttest.Peers(sh.t, 1)[0]
		}
		return sh.addrs[port]
	})
}

func (sh *guideShell) save(name string, lines []string) {
	path := sh.localize(name)
	if !filepath.IsAbs(path) {
		path = filepath.Join(sh.dir, path)
	}

	ok(sh.t, os.MkdirAll(filepath.Dir(path), 0o700))
	ok(sh.t, os.WriteFile(path, []byte(sh.localize(strings.Join(lines, "\n")+"\n")), 0o600))
}

// adapt makes a command of the page fit to run beside other tests and outside the checkout.
func (sh *guideShell) adapt(command string) string {
	if command == "make run" { // the page has it in a terminal of its own, where Ctrl-C ends the previous one
		command = "kill $(jobs -p) 2>/dev/null; wait; sekali serve &"
	}

	// Few partitions in the internal topics, and no symbols in a program, save most of the time.
	serve := "sekali serve --set transaction.state.log.num.partitions=1 --set offsets.topic.num.partitions=1"
	if !strings.Contains(command, "--listen") && !strings.Contains(sh.page, "\nlisteners=") {
		serve += " --listen 127.0.0.1:9092"
	}
	if !strings.Contains(command, "--admin") && !strings.Contains(sh.page, "\nsekali.admin=") {
		serve += " --admin 127.0.0.1:9644"
	}
	command = strings.ReplaceAll(command, "sekali serve", serve)
	command = strings.ReplaceAll(command, "go build", `go build -C "$CHECKOUT" -ldflags=-s`)

	return sh.localize(command)
}

// enter runs a command, and compares its exit status and its output with the page.
func (sh *guideShell) enter(printed string, shown []string) {
	t := sh.t
	command := sh.adapt(printed)
	background := strings.HasSuffix(command, "&")

	sh.entered++
	output := filepath.Join(sh.outputs, fmt.Sprint(sh.entered))
	_, err := fmt.Fprintf(sh.keys, "{ %s\n} </dev/null >'%s' 2>'%[2]s.err'; echo $?\n", command, output)
	ok(t, err)
	status, err := sh.status.ReadString('\n')
	stdout, stderr := sh.printed(output)
	if err != nil {
		t.Fatalf("%s\ndoes not end: %v\n%s%s", printed, err, stdout, stderr)
	}

	if background {
		if strings.Contains(command, "sekali serve") {
			sh.awaited = append(sh.awaited, output)
		}
		return
	}

	failed := status != "0\n"
	if failed != failsMark.MatchString(printed) {
		t.Fatalf("%s\nexits with status %s%s%s", printed, status, stdout, stderr)
	}
	want := sh.localize(strings.Join(shown, "\n"))
	if !fitsPage(want, stdout) && !fitsPage(want, stdout+stderr) {
		t.Fatalf("%s\nprints\n%s%s\nThe page shows\n%s", printed, stdout, stderr, want)
	}
}

func (sh *guideShell) printed(output string) (stdout, stderr string) {
	out, err := os.ReadFile(output)
	ok(sh.t, err)
	errs, err := os.ReadFile(output + ".err")
	ok(sh.t, err)
	return string(out), string(errs)
}

// awaitDaemons waits for the ready line of each daemon that was started in the background, as a reader does.
func (sh *guideShell) awaitDaemons() {
	ctx, cancel := context.WithTimeout(sh.ctx, 2*time.Minute)
	defer cancel()

	for _, output := range sh.awaited {
		for {
			stdout, stderr := sh.printed(output)
			if strings.Contains(stdout, " is ready on ") {
				break
			}
			if ctx.Err() != nil || strings.Contains("\n"+stderr, "\nsekali: ") {
				sh.t.Fatalf("a daemon is not ready:\n%s", stderr)
			}
			time.Sleep(2 * time.Millisecond)
		}
	}
	sh.awaited = nil
}
