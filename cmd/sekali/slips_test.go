package main

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
)

// TestSlipsSayWhatToType makes the mistakes of a first hour beside a running node.
func TestSlipsSayWhatToType(t *testing.T) {
	data := t.TempDir()
	d := startDaemon(t, "--data", data, "--listen", "127.0.0.1:0", "--admin", "none")
	defer d.stop(t)

	t.Setenv("SEKALI_BOOTSTRAP", d.addr)
	if code, _, errs := command("", "topic", "create", "orders"); code != exitOK {
		t.Fatal(errs)
	}

	const serve = "serve --listen 127.0.0.1:0 --admin none --data "
	const busy = "Is a node running already? Each one needs ports of its own\nChoose another address with "
	second := serve + t.TempDir()

	for _, slip := range []struct{ words, want string }{
		{second + " --listen " + d.addr, busy + "--listen"},
		{second + " --admin " + d.addr, busy + "--admin"},
		{second + " --http " + d.addr, busy + "--http"},
		{serve + data, "give another --data DIR"},
		{serve + savedFile(t, ""), "Check that --data"},
		{"serve server.properties", "sekali serve --config server.properties"},
		{"start", "Did you mean: sekali serve\n"},
		{"status", "Did you mean: sekali cluster status, "},
		{"list topics", "Did you mean: sekali topic list\n"},
		{"produce orders hello", "echo hello | sekali produce"},
		{"backup target", "sekali backup ./data ./backup"},
		{"topic create --topic orders", "For example: sekali topic create orders"},
		{"topic create orders", "sekali topic describe orders"},
		{"topic create more --replicas 3", "Leave out --replicas"},
		{"topic create more --set retention=1d", "sekali config list --topic"},
		{"queue create jobs --topic missing", "sekali topic create"},
		{"queue describe missing", "sekali queue list"},
	} {
		code, _, errs := command("", strings.Fields(slip.words)...)
		if code == exitOK || !strings.Contains(errs, slip.want) {
			t.Errorf("%s: status %d, said %q, want %q", slip.words, code, errs, slip.want)
		}
	}
}

func TestSlipsThatSucceedGetAWarning(t *testing.T) {
	d := startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none")
	defer d.stop(t)
	t.Setenv("SEKALI_BOOTSTRAP", d.addr)

	const advice = "topic alter orders --set sekali.dedup.window.ms=3600000"
	for _, slip := range []struct{ words, want string }{
		{"topic create orders", ""},
		{"topic create orders --if-not-exists --dedup 1h", advice},
		{advice, ""},
		{"topic create orders --if-not-exists --dedup 1h", ""},
		{"topic list --command-config " + savedFile(t, "bootstrap.server="+d.addr), "did you mean bootstrap.servers?"},
		{"serve --print-config --config " + savedFile(t, "log.dir=data # ssd"), "has a comment in its name"},
	} {
		code, _, errs := command("", strings.Fields(slip.words)...)
		if code != exitOK || !strings.Contains(errs, slip.want) || strings.Contains(errs, "warning") != (slip.want != "") {
			t.Errorf("%s: status %d, said %q, want %q", slip.words, code, errs, slip.want)
		}
	}
}

func TestSlipsOfAnAddress(t *testing.T) {
	for cause, want := range map[error]string{syscall.EADDRNOTAVAIL: "--advertise", syscall.EACCES: "below 1024"} {
		err := withStartAdvice(fmt.Errorf("broker: listener A: %w", &net.OpError{Op: "listen", Err: cause}))
		if !strings.Contains(err.Error(), want) {
			t.Errorf("said %q, want %q", err, want)
		}
	}

	err := withStartAdvice(fmt.Errorf("admin port: %w", &net.OpError{Op: "listen", Err: syscall.EADDRNOTAVAIL}))
	if strings.Contains(err.Error(), "--advertise") {
		t.Errorf("the advice sends Kafka clients to the admin port: %v", err)
	}
}

func TestUsageExamplesParse(t *testing.T) {
	for name, text := range usageExamples {
		for example := range strings.SplitSeq(text, ", or ") {
			_, words, _ := strings.Cut(example, "sekali ")
			args := strings.Fields(words)

			parser, err := newParser(grammar(args), streams{}, func(int) {})
			ok(t, err)
			if _, err := parser.Parse(args); err != nil {
				t.Errorf("the example of %s: %v", name, err)
			}
		}
	}
}

func TestHelpHasEveryCommandUnderAHeading(t *testing.T) {
	_, out, _ := command("", "--help")
	if strings.Contains(out, "Commands:") {
		t.Errorf("a command is under none of the headings:\n%s", out)
	}
	if !strings.Contains(out, "Every day:\n  serve ") {
		t.Errorf("the daily commands are missing:\n%s", out)
	}

	if _, out, _ = command("", "topic", "--help"); !strings.Contains(out, "topic create") {
		t.Errorf("a command's help lacks its subcommands:\n%s", out)
	}
}
