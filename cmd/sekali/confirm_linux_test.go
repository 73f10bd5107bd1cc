package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/twmb/franz-go/pkg/kadm"

	"sekali"
	"sekali/internal/testkit"
	"sekali/sekalitest"
)

const prompt = "Type yes: "

// atTerminal runs a command on a pseudo-terminal. If it asks, answer is called and its result typed.
func (x *tools) atTerminal(words string, answer func() string) (code int, screen string) {
	x.t.Helper()
	keyboard, tty := terminal(x.t)
	shown, drained, ended := &testkit.Log{}, make(chan struct{}), make(chan int, 1)
	go func() {
		_, _ = io.Copy(shown, keyboard) // ends with an error when the terminal is closed
		close(drained)
	}()
	go func() {
		ended <- run(append(strings.Fields(words), "-b", x.d.addr), streams{in: tty, out: tty, err: tty})
	}()

	testkit.Eventually(x.t, "a question or the end", func() bool {
		return len(ended) > 0 || strings.HasSuffix(shown.String(), prompt)
	})
	if len(ended) == 0 {
		_, err := keyboard.WriteString(answer())
		ok(x.t, err)
	}

	code = <-ended
	ok(x.t, tty.Close())
	<-drained
	return code, shown.String()
}

func no() string { return "\n" }

// withReaders has the topic pay with the offsets 0 to 2, the group billing at 1 and the queue payouts at 2.
func withReaders(t *testing.T, nodes int) *tools {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Nodes(nodes), sekalitest.Topic("pay", 1), sekalitest.Topic("idle", 1)))
	x.feeds("a\nb\nc\n", exitOK, "produce pay")
	x.feeds("a\n", exitOK, "produce idle")
	x.must(strings.Fields("group reset-offsets billing --topic pay --to-offset 1 --execute")...)
	x.must(strings.Fields("group reset-offsets payouts --queue --topic pay --to-offset 2 --execute")...)
	return x
}

func TestATerminalIsAskedBeforeReadersLoseAnything(t *testing.T) {
	const (
		records  = "pay-0: offsets 2 to 2 would go, and queue payouts has not finished them"
		position = "pay-0: queue payouts would lose its position, offset 2, with 1 unfinished"
	)
	for _, nodes := range []int{1, 3} {
		x := withReaders(t, nodes)
		x.must("topic", "alter", "pay", "--set", "cleanup.policy=delete")
		x.must("config", "set", "log.cleanup.policy=compact")

		for words, want := range map[string]string{
			"topic delete pay":                              position,
			"topic trim pay --before 2 --execute":           "offsets 1 to 1 would go, and group billing",
			"topic alter pay --set retention.ms=0":          records + " (retention.ms from -1 to 0)",
			"topic alter pay --set retention.bytes=1":       "offsets 1 to 1 would go, and group billing",
			"topic alter pay --unset cleanup.policy":        records + " (cleanup.policy from delete to compact)",
			"config set retention.ms=0 --topic pay":         records,
			"config set log.retention.ms=0":                 records,
			"group delete payouts":                          position,
			"group delete-offsets billing -t pay --execute": "group billing would lose its position, offset 1",
		} {
			code, screen := x.atTerminal(words, no)
			if code != exitFailed {
				t.Errorf("%s: status %d after a no", words, code)
			}
			wantParts(t, screen, want, "nothing was changed", "--yes")
		}
		x.prints("consume pay -e", "a b c")

		for _, words := range []string{
			"topic delete pay --dry-run", "topic trim pay --before end", "topic trim pay --before 1 --execute",
			"topic alter pay --set retention.ms=1d", "topic alter pay --set retention.ms=30d",
			"config set log.retention.ms=0", "topic delete idle", "group delete payouts --yes",
		} {
			if code, screen := x.atTerminal(words, no); code != exitOK || strings.Contains(screen, prompt) {
				t.Errorf("%s: status %d:\n%s", words, code, screen)
			}
		}
		x.must("topic", "delete", "pay") // a script is not asked
	}
}

func TestAScriptGetsTheLinesOfTheQuestion(t *testing.T) {
	for _, words := range []string{
		"topic alter pay --set retention.ms=0", "topic alter idle --set retention.ms=0", "config set log.retention.ms=0",
		"topic trim pay --before end --execute", "topic delete pay", "group delete payouts",
		"group delete-offsets billing -t pay --execute",
	} {
		x := withReaders(t, 1)
		_, screen := x.atTerminal(words, no)
		lines, _, asked := strings.Cut(strings.ReplaceAll(screen, "\r", ""), "Go on?")
		if !asked {
			t.Fatalf("%s does not ask:\n%s", words, screen)
		}
		x.feeds("", exitOK, words, lines)
	}
}

func TestAPlanNamesWhatReadersWouldLose(t *testing.T) {
	x := withReaders(t, 1)

	const records = "pay-0: offsets 1 to 2 would go, and group billing has not finished them"
	x.feeds("", exitOK, "topic trim pay --before end", records)
	x.feeds("", exitOK, "config set --topic pay retention.ms=0 --dry-run", records)
	x.feeds("", exitOK, "topic delete pay --dry-run", "pay-0: group billing would lose its position, offset 1")
	x.prints("consume pay -e", "a b c")
}

func TestATerminalIsAskedBeforeASettingEmptiesATopicWithoutReaders(t *testing.T) {
	x := withReaders(t, 1)
	x.must("topic", "create", "empty")

	for _, words := range []string{"topic alter idle --set retention.ms=0", "config set log.retention.ms=0"} {
		_, screen := x.atTerminal(words, no)
		wantParts(t, screen, "idle-0: offsets 0 to 0 would go, and have no known reader (retention.ms from -1 to 0)",
			"nothing was changed")
	}
	x.prints("consume idle -e", "a")

	for _, words := range []string{"topic alter idle --set retention.ms=1d", "topic alter empty --set retention.ms=0"} {
		if code, screen := x.atTerminal(words, no); code != exitOK {
			t.Errorf("%s: status %d:\n%s", words, code, screen)
		}
	}
}

func TestAShorterRetentionTakesNothingThatAQueueHolds(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("pay", 1)))
	x.feeds("a\nb\nc\n", exitOK, "produce pay")
	x.must(strings.Fields("queue create payouts --topic pay")...)

	_, screen := x.atTerminal("topic alter pay --set retention.ms=0 --set retention.bytes=1", no)
	wantParts(t, screen, "queue payouts has not finished them", "nothing was changed")
	if code, screen := x.atTerminal("topic alter pay --set retention.ms=0", no); code != exitOK {
		t.Errorf("status %d:\n%s", code, screen)
	}
}

func TestATerminalIsAskedBeforeAHoldEnds(t *testing.T) {
	const (
		alter  = "group alter billing "
		pay    = "pay-0: group billing has not finished offsets 1 to 2"
		idle   = "idle-0: group billing has not finished offsets 0 to 0"
		enable = "sekali.consumer.hold.enable"
		topics = "sekali.consumer.hold.topics"
	)
	x := withReaders(t, 1)
	x.must(strings.Fields(alter + "--set " + enable + "=true --set " + topics + "=idle")...)

	for words, releasesPay := range map[string]bool{
		alter + "--set " + enable + "=false": true,
		alter + "--unset " + enable:          true,
		alter + "--unset " + topics:          false,
		"group delete billing":               true,
	} {
		code, screen := x.atTerminal(words, no)
		wantParts(t, screen, idle, "nothing was changed")
		if code != exitFailed || strings.Contains(screen, pay) != releasesPay {
			t.Errorf("%s: status %d:\n%s", words, code, screen)
		}
	}

	const forget = "group delete-offsets billing --topic pay"
	_, screen := x.atTerminal(forget+" --execute", no)
	wantParts(t, screen, pay, "nothing was changed")

	// A script is not asked, but told.
	x.feeds("", exitOK, forget, "ends the hold of billing in pay;")
	x.feeds("", exitOK, alter+"--unset "+topics, "ends the hold of billing in idle;")
	x.feeds("", exitOK, alter+"--unset "+enable, "ends the hold of billing in pay;")
}

func TestATrimTakesOnlyWhatWasShown(t *testing.T) {
	x := withReaders(t, 1)
	code, screen := x.atTerminal("topic trim pay --before end --execute", func() string {
		x.feeds("late\n", exitOK, "produce pay")
		return "yes\n"
	})

	if code != exitOK {
		t.Fatalf("status %d:\n%s", code, screen)
	}
	x.prints("consume pay -e", "late")
}

func TestAcceptingADefaultAsks(t *testing.T) {
	serve := restoredFrom(t, func(x *tools) {
		x.must("topic", "create", "pay")
		keyed := &kgo.Record{Topic: "pay", Key: []byte("k")}
		ok(t, x.client().ProduceSync(t.Context(), keyed).FirstErr())
		x.must(strings.Fields("group reset-offsets billing --topic pay --to-earliest --execute")...)
	}, "listeners=PLAINTEXT://127.0.0.1:0", "log.cleanup.policy=compact")
	x := &tools{t, startDaemon(t, serve...)}
	defer x.d.stop(t)

	_, screen := x.atTerminal("config accept --execute", no)
	wantParts(t, screen, "group billing has not finished them (cleanup.policy from compact to delete)",
		"nothing was changed")
}

func TestATerminalIsAskedBeforeTheGroupOfARunningWorkerGoes(t *testing.T) {
	x := toolsOf(t, sekalitest.Start(t, sekalitest.Topic("pay", 1)))
	x.feeds("a\n", exitOK, "produce pay")

	ctx, stop := context.WithCancel(t.Context())
	db, ended := x.connect(), make(chan error)
	go func() {
		ended <- db.Process(ctx, "billing", "pay", sekali.ProcessOptions{},
			func(context.Context, *sekali.Tx, []sekali.Stored) error { return nil })
	}()
	defer func() {
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the worker has ended with %v", err)
		}
	}()

	adm := kadm.NewClient(x.client())
	testkit.Eventually(t, "the worker's commit", func() bool {
		at, _ := adm.FetchOffsets(ctx, "billing")
		return at["pay"][0].At == 1
	})
	wantParts(t, x.must("group", "describe", "billing"), `running without membership: the client "biller" at `)

	const warning = `group billing has a running worker (the client "biller" at `
	code, screen := x.atTerminal("group delete billing", no)
	if code != exitFailed {
		t.Errorf("status %d after a no", code)
	}
	wantParts(t, screen, warning, "nothing was changed")

	_, screen = x.atTerminal("group delete billing --yes", no)
	wantParts(t, screen, "warning: "+warning, "deleted billing")
}
