package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// feed runs a command with input.
func (x *tools) feed(input string, words ...string) (code int, errs string) {
	code, _, errs = command(input, append(words, "--bootstrap", x.d.addr)...)
	return code, x.withoutAddress(errs)
}

// feeds fails unless the command ends with the code and says each of the texts.
func (x *tools) feeds(input string, want int, words string, says ...string) {
	x.t.Helper()
	code, errs := x.feed(input, strings.Fields(words)...)
	if code != want || slices.ContainsFunc(says, func(s string) bool { return !strings.Contains(errs, s) }) {
		x.t.Errorf("%s: status %d, said %q; want %d and %q", words, code, errs, want, says)
	}
}

// prints fails unless the command prints these lines, joined by blanks.
func (x *tools) prints(words, want string) {
	x.t.Helper()
	if got := strings.Join(strings.Fields(x.must(strings.Fields(words)...)), " "); got != want {
		x.t.Errorf("%s printed %.200q, want %.200q", words, got, want)
	}
}

func TestProduceReplaysConsume(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "a", "b", "-p", "2")
	const lines = `{"topic":"a","partition":1,"offset":0,"timestamp":1000,"key_base64":"/wA=","value":"",` +
		`"headers":[{"key":"z","value":"1"},{"key":"a"},{"key":"z","value_base64":"/g=="}]}
{"topic":"a","partition":1,"offset":1,"timestamp":0,"key":"","value":null}
{"topic":"a","partition":1,"offset":2,"timestamp":-1,"value":"é\r\n"}
`
	x.feeds(lines, exitOK, "produce a --json")
	got := x.must("consume", "a", "-e", "--json")
	if got != lines {
		t.Errorf("consumed %s", got)
	}
	x.feeds(got, exitOK, "produce b --json")
	if got := x.must("consume", "b", "-e", "--json"); got != strings.ReplaceAll(lines, `"topic":"a"`, `"topic":"b"`) {
		t.Errorf("the copy holds %s", got)
	}
	x.feeds(got, exitFailed, "produce one --json", "created topic one", "line 1: one has no partition 1")
	x.feeds(got, exitOK, "produce one --json --any-partition", "3 records")

	const raw = "\xef\xbb\xbf\x00\xff\r\n\r\n"
	x.feeds(raw, exitOK, "produce raw --raw -H b=1 -H a=2 -H b=3")
	want := "b=1,a=2,b=3\t\xef\xbb\xbf\x00\xff\r\nb=1,a=2,b=3\t\r\n"
	if got := x.must("consume", "raw", "-e", "--headers"); got != want {
		t.Errorf("raw bytes became %q", got)
	}
}

func TestProduceStopsAtARejectedLine(t *testing.T) {
	x := withDaemon(t)
	for i, c := range [][2]string{
		{`{"value":"no key"}`, "INVALID_RECORD"},
		{`{"key":"k","value":"v","timestamp":5}`, "INVALID_TIMESTAMP"},
		{`{"key":"k","value":"` + strings.Repeat("x", 2000) + `"}`, "MESSAGE_TOO_LARGE"},
		{`{"key":"k","value":"v","partition":4}`, "has no partition 4"},
		{"null", "not null"},
	} {
		topic := fmt.Sprint("t", i)
		x.must("topic", "create", topic, "-p", "4", "--set", "cleanup.policy=compact", "--set", "max.message.bytes=2000",
			"--set", "message.timestamp.before.max.ms=86400000")
		var in strings.Builder
		var want []string
		for n := 1; n <= 600; n++ {
			if n == 400 {
				in.WriteString(c[0] + "\n")
				continue
			}
			if fmt.Fprintf(&in, `{"key":"%d","value":"%03[1]d"}`+"\n", n); n < 400 {
				want = append(want, fmt.Sprintf("%03d", n))
			}
		}
		x.feeds(in.String(), exitFailed, "produce --json "+topic, "line 400: ", c[1], "lines 1-399 are stored", "+400")
		if got := slices.Sorted(slices.Values(strings.Fields(x.must("consume", topic, "-e")))); !slices.Equal(got, want) {
			t.Errorf("%s: %d records are stored, want the first 399", c[1], len(got))
		}
	}
}

func TestProduceHasTheTopicsLimit(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "big", "--set", "max.message.bytes=10000000")
	x.feeds(strings.Repeat("x", 2_700_000), exitOK, "produce big")
	x.feeds(strings.Repeat("x", 1_020_000), exitOK, "produce usual", "created topic usual")
	large := "a\n" + strings.Repeat("x", 2_000_000) + "\nc\n"
	x.feeds(large, exitFailed, "produce usual", "line 2: longer than 1048588 bytes", "max.message.bytes")
	x.prints("consume usual -e --from 1", "a")
	x.feeds(large, exitOK, "produce usual -z zstd", "3 records")
	x.feeds(large, exitFailed, "produce usual -z zstd --max-line 1KiB", "line 2: longer than 1024 bytes", "--max-line")
	x.feeds("x", exitFailed, "produce usual -p 7", "usual has no partition 7")
	x.feeds("x", exitFailed, "produce no/name", "a topic name has")
	x.feeds("", exitOK, "produce unused")
	x.feeds("", exitFailed, "consume unused", "no such topic; see: sekali topic list")
}

func TestProduceInATransaction(t *testing.T) {
	x := withDaemon(t)
	x.feeds("k:1\nk:2\n", exitOK, "produce t -K : --transaction", "committed in one transaction")
	x.feeds("k:3\nbad\n", exitFailed, "produce t -K : --transactional-id id", "line 2: ", "no line is committed")
	x.feeds("k:4\n", exitOK, "produce t -K : --transactional-id id")
	x.feeds("k:5\n", exitFailed, "produce t --transaction --transaction-timeout 7d", "transaction.max.timeout.ms")
	x.feeds("k:5\n", exitUsage, "produce t --transaction --acks 0", "needs --acks all", "sekali produce --help")
	x.prints("consume t -n 3", "1 2 4")
	x.prints("consume t -n 4 --isolation read_uncommitted", "1 2 3 4")
	x.prints("consume t -n 2 --from -2", "2 4") // markers and aborted records do not count
}

func TestConsumePositions(t *testing.T) {
	x := withDaemon(t)
	x.feeds(`{"value":"old","timestamp":1000}`+"\n"+`{"value":"new"}`+"\n", exitOK, "produce a --json")
	x.feeds("kept\n", exitOK, "produce b")
	x.feeds(strings.Repeat("x\n", 300)+"bad", exitFailed, "produce b --transaction -K x")
	x.feeds("last\n", exitOK, "produce b")
	x.prints("consume b -n 1 --from=-1", "last")
	for words, want := range map[string]string{
		"a --from-beginning": "old new", "-t a --from earliest": "old new", "a -o -1": "new", "a --from -9": "old new",
		"a --from 2020-01-01": "new", "a --from -1h": "new", "a --from latest": "", "b --from=-2": "kept last",
	} {
		x.prints("consume -e "+words, want)
	}
	got := slices.Sorted(slices.Values(strings.Fields(x.must("consume", "a", "b", "a", "-e"))))
	if !slices.Equal(got, []string{"kept", "last", "new", "old"}) {
		t.Errorf("two topics: %q", got)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestConsumeAsAGroup(t *testing.T) {
	x := withDaemon(t, "group.initial.rebalance.delay.ms=0")
	x.feeds("1\n2\n3\n4\n5\n", exitOK, "produce t")
	words := []string{"consume", "t", "-e", "-g", "g", "-b", x.d.addr}
	if code := run(words, streams{out: fullDisk{}, err: io.Discard}); code != exitFailed {
		t.Errorf("to a full disk: status %d", code)
	}
	x.prints("consume t -g g -n 2", "1 2")
	x.prints("consume t -g g -e --from end", "3 4 5")
	x.prints("consume t -g g -e", "")
	x.prints("consume t -g other -e --from -1", "5")
	x.feeds("", exitUsage, "consume t -g g -p 0", "the group assigns")
}

// process is a command in a process of its own, which can be sent signals.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	in   io.WriteCloser
	said *bufio.Reader // standard output and standard error
}

func startProcess(t *testing.T, words string) *process {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	p := &process{t: t, cmd: exec.CommandContext(ctx, os.Args[0])}
	p.cmd.Env = append(os.Environ(), aloneVar+"="+words)
	out, err := p.cmd.StdoutPipe()
	ok(t, err)
	p.cmd.Stderr, p.said = p.cmd.Stdout, bufio.NewReader(out)
	p.in, err = p.cmd.StdinPipe()
	ok(t, err)
	ok(t, p.cmd.Start())
	t.Cleanup(func() { cancel(); _ = p.cmd.Wait() })
	return p
}

func (p *process) write(text string) {
	p.t.Helper()
	_, err := io.WriteString(p.in, text)
	ok(p.t, err)
}

// await returns the next line that holds the text.
func (p *process) await(text string) string {
	p.t.Helper()
	for all := ""; ; {
		line, err := p.said.ReadString('\n')
		if all += line; strings.Contains(line, text) {
			return line
		} else if err != nil {
			p.t.Fatalf("no %q in %q", text, all)
		}
	}
}

func (p *process) ends(want int) {
	p.t.Helper()
	if _ = p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != want {
		p.t.Errorf("ended with %v, want status %d", p.cmd.ProcessState, want)
	}
}

func TestProduceWhileItWaitsForInput(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "keyed", "--set", "cleanup.policy=compact")
	p := startProcess(t, "produce keyed -b "+x.d.addr)
	p.write("no key\n")
	p.await("line 1: INVALID_RECORD")
	p.ends(exitFailed)

	p = startProcess(t, "produce plain -b "+x.d.addr)
	p.write("a\nb\nhalf")
	p.await("created topic")
	ok(t, p.cmd.Process.Signal(syscall.SIGTERM))
	p.await("2 records")
	p.await("lines 1-2 are stored")
	p.ends(exitFailed)
	x.prints("consume plain -e", "a b")

	p = startProcess(t, "produce txn --transactional-id id -b "+x.d.addr)
	p.write("a\n")
	p.await("created topic")
	x.prints("consume txn -n 1 --isolation read_uncommitted", "a")
	ok(t, p.cmd.Process.Signal(syscall.SIGINT))
	p.await("the transaction is aborted")
	p.ends(exitFailed)
	x.feeds("b\n", exitOK, "produce txn")
	x.prints("consume txn -n 1", "b")
}

func TestDaemonStalls(t *testing.T) {
	d := startProcess(t, "serve --listen 127.0.0.1:0 --admin none --data "+t.TempDir())
	at := " -b " + regexp.MustCompile(`127[0-9.]+:[0-9]+`).FindString(d.await("is ready on"))
	patient := startProcess(t, "produce t --timeout 1h"+at)
	patient.write("a\n")
	patient.await("created topic")
	reader, hasty := startProcess(t, "consume t --timeout 2s"+at), startProcess(t, "produce t --timeout 2s"+at)
	reader.await("a\n")
	hasty.write("b\n")
	reader.await("b\n")

	ok(t, d.cmd.Process.Signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	_, err := syscall.Wait4(d.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
	ok(t, err)
	patient.write("c\n")
	hasty.write("d\n")
	hasty.await("outcome unknown")
	hasty.ends(exitFailed)
	ok(t, patient.cmd.Process.Signal(syscall.SIGTERM))
	reader.await("the broker does not respond")
	go func() {
		for patient.cmd.Process.Signal(syscall.SIGTERM) == nil { // until it has ended
			time.Sleep(sameSignal)
		}
	}()
	patient.ends(128 + int(syscall.SIGTERM))
	ok(t, d.cmd.Process.Signal(syscall.SIGCONT))
	reader.await("the broker is back")
}
