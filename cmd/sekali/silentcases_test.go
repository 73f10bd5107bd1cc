package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warnsOnce runs a command that must succeed, and compares its only warning with a part of it, or with "" for none.
func (x *tools) warnsOnce(input, words, want string) (errs string) {
	x.t.Helper()
	code, errs := x.feed(input, strings.Fields(words)...)
	if code != exitOK {
		x.t.Fatalf("%s: status %d: %s", words, code, errs)
	}

	if strings.Count(errs, "warning:") != min(len(want), 1) || !strings.Contains(errs, want) {
		x.t.Errorf("%s said %q, want the warning %q", words, errs, want)
	}
	return errs
}

func TestProduceTellsConflictsFromDuplicates(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "pay", "--dedup", "1h", "--set", "sekali.dedup.on.conflict=drop")
	x.warnsOnce("a:1\nb:2\nc:3\n", sendKeys, "")
	x.warnsOnce("a:1\n", sendKeys, "")

	errs := x.warnsOnce("a:1\nb:9\nc:9\nd:4\n", sendKeys, "2 records were not stored, first on line 2")
	if !strings.Contains(errs, "1 record was a duplicate") {
		t.Errorf("said %q", errs)
	}
	x.warnsOnce("a:9\n", sendKeys+" --quiet --transaction", "1 record was not stored, first on line 1")
	x.prints("consume pay -e", "1 2 3 4")
}

func TestProduceWarnsThatAnEmptyValueDeletesNothing(t *testing.T) {
	const tombstone = `{"key":"ana","value":null}`
	x := withDaemon(t)
	x.must("topic", "create", "users", "--set", "cleanup.policy=compact")
	x.must("topic", "create", "events")

	x.warnsOnce("ana:\n", "produce events -K :", "")
	x.warnsOnce(`{"key":"ana","value":""}`+"\n"+tombstone+"\n", "produce users --json", "")
	if got := x.must("consume", "users", "-e", "--json"); !strings.HasSuffix(got, `"key":"ana","value":null}`+"\n") {
		t.Errorf("the topic has %s", got)
	}
	x.warnsOnce("bob:1\nana:\ncy:\n", "produce users -K :", "line 2 stores an empty value, which does not delete "+
		"its key; to delete it, use --json with the line "+tombstone)
}

func TestConsumeNamesTheTransactionThatEndsItsRead(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "bank", "--partitions", "1")
	x.warnsOnce("1\n2\n", "produce bank", "")
	x.warnsOnce("", "consume bank -e", "")

	pid, epoch := x.begin("slow")
	x.write("bank", "slow", pid, epoch, 0, 1)
	x.warnsOnce("3\n4\n", "produce bank", "")

	const partial = `bank-0 was read only up to offset 2 of 5, because the open transaction "slow" holds back the rest`
	code, out, errs := x.run(strings.Fields("consume bank -e --timeout 2s")...)
	if code != exitFailed || out != "1\n2\n" || !strings.Contains(errs, partial) {
		t.Errorf("status %d, printed %q, said %q; want the first two records and a failure", code, out, errs)
	}
	x.warnsOnce("", "consume bank -e --isolation read_uncommitted", "")

	// Whichever comes first, the end of the transaction or the start of the command, the read is whole.
	printed := make(chan string, 1)
	go func() {
		code, out, errs := x.run("consume", "bank", "-e")
		printed <- fmt.Sprint(code, " ", out, errs)
	}()
	x.end("slow", pid, epoch, false)
	if got, want := <-printed, "0 1\n2\n3\n4\n"; got != want {
		t.Errorf("the command ended with %q, want %q", got, want)
	}
}

func TestAStoppedStaticMemberIsExplained(t *testing.T) {
	const says = "a static member (group.instance.id) stays after its stop until its session.timeout.ms has passed"
	x := withDaemon(t, "group.initial.rebalance.delay.ms=0")
	x.must("topic", "create", "orders", "--partitions", "1")
	x.fill("orders", 1, 1)
	x.join("g", "orders", 1, kgo.InstanceID("i")).Close()

	x.refused(says, "group", "delete", "g")
	x.refused(says, "group", "reset-offsets", "g", "--all-topics", "--to-earliest", "--execute")
	x.refused(says, "group", "delete-offsets", "g", "--topic", "orders", "--execute")
}
