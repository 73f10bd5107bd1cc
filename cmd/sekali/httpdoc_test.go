package main

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// manualStep is a command of the manual with the lines that it prints. In docs/http.md, "..." stands for any text.
type manualStep struct {
	command string
	output  []string
}

func manualSteps(page string) (steps []manualStep) {
	inBlock := false
	for line := range strings.SplitSeq(page, "\n") {
		code, indented := strings.CutPrefix(line, "    ")
		switch last := len(steps) - 1; {
		case indented && (strings.HasPrefix(code, "$ ") || strings.HasPrefix(code, "sekali topic ")):
			steps, inBlock = append(steps, manualStep{command: strings.TrimPrefix(code, "$ ")}), true
		case line == "" || !inBlock:
		case !indented:
			inBlock = false
		case strings.HasPrefix(code, "    "):
			steps[last].command += "\n" + code
		default:
			steps[last].output = append(steps[last].output, code)
		}
	}
	return steps
}

func httpManualSteps(t *testing.T) []manualStep {
	text, err := os.ReadFile("../../docs/http.md")
	ok(t, err)
	steps := manualSteps(string(text))
	if n := strings.Count(string(text), "curl "); n < 10 || len(steps) != n+strings.Count(string(text), "sekali topic ") {
		t.Fatalf("%d steps found, with %d uses of curl", len(steps), n)
	}
	return steps
}

// TestHTTPManual runs the commands of docs/http.md in their order.
func TestHTTPManual(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	d := startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none", "--http", "127.0.0.1:0",
		"--set", "transaction.two.phase.commit.enable=true",
		"--set", "transaction.state.log.num.partitions=1", "--set", "offsets.topic.num.partitions=1")
	defer d.stop(t)
	var addr []string
	for end := time.Now().Add(time.Minute); addr == nil; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("no address in the log:\n%s", d.log)
		}
		addr = regexp.MustCompile(`url=http://([0-9.:]+)`).FindStringSubmatch(d.log.String())
	}
	for _, step := range httpManualSteps(t) {
		if words := strings.Fields(step.command); words[0] == "sekali" {
			out := &lockedBuffer{}
			if run(append(words[1:], "-b", d.addr), streams{in: strings.NewReader(""), out: out, err: out}) != exitOK {
				t.Fatalf("%s: %s", step.command, out)
			}
			continue
		}
		step.run(t, addr[1])
	}
}

// run ends the command after its last expected line, since a stream has no end.
func (s manualStep) run(t *testing.T, addr string) {
	cmd := exec.Command("sh", "-c", "exec "+strings.ReplaceAll(s.command, "localhost:8080", addr))
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir()} // no proxy, no .curlrc
	out, err := cmd.StdoutPipe()
	ok(t, err)
	ok(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = cmd.Wait()
	}()
	lines := bufio.NewScanner(out)
	for _, want := range s.output {
		for lines.Scan() && lines.Text() == "" {
			continue
		}
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, ".+") + "$"
		if !regexp.MustCompile(pattern).MatchString(lines.Text()) {
			t.Fatalf("%s\nprints %s\nwant   %s", s.command, lines.Text(), want)
		}
	}
}
