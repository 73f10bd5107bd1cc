package main

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"sekali/internal/cli/config"
	"sekali/sekalitest"
)

// TestSlipsSayWhatToType makes the mistakes of a first hour beside a running node.
func TestSlipsSayWhatToType(t *testing.T) {
	data := t.TempDir()
	d := startDaemon(t, "--data", data, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0")
	defer d.stop(t)

	t.Setenv("SEKALI_BOOTSTRAP", d.addr)
	if code, _, errs := command("", "topic", "create", "orders"); code != exitOK {
		t.Fatal(errs)
	}

	const serve = "serve --listen 127.0.0.1:0 --admin none --data "
	const busy = "Is a node running already? Then use it. A second one needs ports of its own\n" +
		"Choose another address with "
	second := serve + t.TempDir()

	d.says(t, "admin=")
	admin := regexp.MustCompile(`admin=(\S+)`).FindStringSubmatch(d.log.String())[1]

	for _, slip := range []struct{ words, want string }{
		{second + " --listen " + d.addr, busy + "--listen"},
		{second + " --admin " + d.addr, busy + "--admin"},
		{second + " --http " + d.addr, busy + "--http"},
		{serve + data, "give another --data DIR"},
		{serve + savedFile(t, ""), "Check that --data"},
		{"serve server.properties", "sekali serve --config server.properties"},
		{"start", "Did you mean: sekali serve\n"},
		{"stop", "Ctrl-C or SIGTERM"},
		{"topic list -b " + admin, "speaks HTTP"},
		{"topic alter orders retention.ms=7d", "--set retention.ms=7d"},
		{"backup " + data + "x " + t.TempDir(), "there is no directory"},
		{"status", "Did you mean: sekali cluster status, "},
		{"list topics", "Did you mean: sekali topic list\n"},
		{"produce orders hello", "echo hello | sekali produce"},
		{"backup target", "sekali backup ./data ./backup"},
		{"topic create --topic orders", "For example: sekali topic create orders"},
		{"topic create orders", "sekali topic describe orders"},
		{"topic create more --replicas 3", "Leave out --replicas"},
		{"topic create more --set retention=1d", "sekali config list --topic"},
		{"topic create more --set retension.ms=1d", "Did you mean: retention.ms\n"},
		{"topic alter orders --set mn.compaction.lag.ms=1", "Did you mean: min.compaction.lag.ms\n"},
		{"topic alter orders --set log.cleanup.policy=delete", "Did you mean: cleanup.policy\n"},
		{"config set --topic orders dedup.window.ms=1h", "Did you mean: sekali.dedup.window.ms\n"},
		{second + " --set cleanup.policy=delete", "TOPIC --set cleanup.policy=VALUE (the default for all topics is log."},
		{"config set log.retention.hours=168", "log.retention.ms instead, which counts milliseconds: give it 604800000"},
		{"config set log.retention.minutes=2", "give it 120000"},
		{"produce ordres -K : --id-from-key", "sekali topic list"},
		{"serve --set log.dir=", "--set: log.dir is empty"},
		{"produce orders file.txt", "cat lines.txt | sekali produce"},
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
		{"serve --print-config --config " + savedFile(t, "log.dirs="), "log.dirs is empty"},
		{"serve --print-config --config " + savedFile(t, "log.dirs=data"), ""},
		{"serve --print-config --data=", "--data is empty"},
	} {
		code, _, errs := command("", strings.Fields(slip.words)...)
		if code != exitOK || !strings.Contains(errs, slip.want) || strings.Contains(errs, "warning") != (slip.want != "") {
			t.Errorf("%s: status %d, said %q, want %q", slip.words, code, errs, slip.want)
		}
	}
}

func TestSlipOfAUnitGetsNoSuggestion(t *testing.T) {
	for _, name := range []string{
		"retention.hrs", "retention.gb", "retention.mbytes", "log.retention.hours", "sekali.dedup.window.s",
	} {
		if meant := config.TopicSettingMeant(name); meant != "" {
			t.Errorf("%q: suggested %s", name, meant)
		}
	}

	code, _, errs := command("", "serve", "--print-config", "--set", "log.retention.days=7")
	if code == exitOK || strings.Contains(errs, "did you mean") {
		t.Errorf("status %d, said %q", code, errs)
	}
}

func TestSlipsOfAProtocolAreNamedInTheLog(t *testing.T) {
	d := startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none")
	defer d.stop(t)

	for first, want := range map[string]string{
		"GET /console HTTP/1.1\r\n\r\n": "at the address of --http",
		"\x16\x03\x01\x02\x00\x01":      "this listener has no TLS",
	} {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", d.addr)
		ok(t, err)
		_, err = conn.Write([]byte(first))
		ok(t, err)

		d.says(t, want)
		ok(t, conn.Close())
	}

	if log := d.log.String(); strings.Contains(log, "socket.request.max.bytes") {
		t.Errorf("the log blames a limit:\n%s", log)
	}
}

func TestSlipOfAPaddedIDGetsOneNotice(t *testing.T) {
	d := startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none")
	defer d.stop(t)

	t.Setenv("SEKALI_BOOTSTRAP", d.addr)
	if code, _, errs := command("", "topic", "create", "orders", "--dedup", "1h"); code != exitOK {
		t.Fatal(errs)
	}

	for input, want := range map[string]int{
		"p 1: a\n": 0, "p2 :a\np3 :a\n": 1, "p4:a\n\"p5\":a\n": 1, "p6\u00a0:a\n": 1, "“p7”:a\n": 1,
	} {
		code, _, errs := command(input, "produce", "orders", "-K", ":", "--id-from-key")
		if code != exitOK || strings.Count(errs, "spaces or quotes") != want {
			t.Errorf("%q: status %d, said %q, want %d notices", input, code, errs, want)
		}
	}
}

func TestSlipOfAForgottenIDGetsOneWarning(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("plain", 1)))
	x.must("topic", "create", "orders", "--dedup", "1h")

	for words, want := range map[string]int{
		"produce orders -K :":                 1,
		"produce orders -K : --id-from-key":   0,
		"produce orders -K : -H message-id=a": 0,
		"produce plain -K :":                  0,
	} {
		code, errs := x.feed("p1:a\np1:a\n", strings.Fields(words)...)
		if code != exitOK || strings.Count(errs, "has no message id") != want {
			t.Errorf("%s: status %d, said %q, want %d warnings", words, code, errs, want)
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
