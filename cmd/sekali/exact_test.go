package main

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"sekali/internal/front/search"
	"sekali/sekalitest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// saysTo runs a command that must succeed, and returns its standard error.
func saysTo(t *testing.T, b *sekalitest.Broker, command, input string) string {
	t.Helper()
	var said strings.Builder
	args := strings.Fields(command + " --bootstrap " + b.Addrs()[0])
	if code := run(args, streams{in: strings.NewReader(input), out: io.Discard, err: &said}); code != exitOK {
		t.Fatalf("%s: status %d: %s", command, code, &said)
	}
	return said.String()
}

func TestProduceDoesNotCountItsRetriesAsDuplicates(t *testing.T) {
	t.Parallel()
	for _, acks := range []string{"all", "1"} {
		b := sekalitest.Start(t, sekalitest.Topic("t", 1, "sekali.dedup.window.ms=3600000"))
		command := "produce t -K : --id-from-key --acks " + acks
		saysTo(t, b, command, "a:1\n")
		b.LoseAcks(1)
		said := saysTo(t, b, command, "a:1\nb:2\nc:3\n")
		if !strings.Contains(said, "1 record was a duplicate") || len(b.Records("t")) != 3 {
			t.Errorf("--acks %s: %s", acks, said)
		}
	}
}

func TestConsumeFromTheEndSkipsNothingInSilence(t *testing.T) {
	t.Parallel()
	b := sekalitest.Start(t, sekalitest.Topic("t", 1))
	b.Inject(sekalitest.Rule{Request: kmsg.ListOffsets, Do: sekalitest.Delay(search.TailDelayMax)})
	notices, errs := io.Pipe()
	var out strings.Builder
	go func() {
		run(strings.Fields("consume t --from end -n 1 --bootstrap "+b.Addrs()[0]), streams{out: &out, err: errs})
		_ = errs.Close()
	}()
	if said, _ := bufio.NewReader(notices).ReadString('\n'); !strings.Contains(said, "arrived meanwhile") {
		t.Fatalf("after a late response it said %q", said)
	}
	saysTo(t, b, "topic alter t --partitions 2", "")
	saysTo(t, b, "produce t --json", `{"partition":1,"value":"added"}`+"\n")
	if rest, _ := io.ReadAll(notices); out.String() != "added\n" {
		t.Errorf("it printed %q and said %q", &out, rest)
	}
}
