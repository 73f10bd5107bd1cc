package main

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// These are the steps of "Readers that load a backlog" in docs/clients.md.
func TestAPartitionThatEndsWithoutARecordCanBeRecognised(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "prices", "trades", "--dedup", "1h")
	endsWith := func(topic, want string) {
		t.Helper()
		end := read[[]describedTopic](x, "topic", "describe", topic)[0].Partitions[0].HighWatermark
		x.prints(fmt.Sprintf("consume %s --partition 0 --from %d --exit-at-end", topic, end-1), want)
	}

	const sendPrice = "produce prices -K : --id-from-key"
	x.feeds("p1:100\n", exitOK, sendPrice)
	x.feeds("p1:100\n", exitOK, sendPrice)
	x.feeds("t1:1\nt2:2\nt3:3\n", exitOK, "produce trades -K : --id-from-key")
	endsWith("prices", "")
	endsWith("trades", "3")

	// A reader that goes by its position gets all four records, and ends.
	x.prints("consume prices --exit-at-end", "100")
	x.prints("consume trades --exit-at-end", "1 2 3")

	x.feeds("p2:101\n", exitOK, sendPrice)
	endsWith("prices", "101")
}

func TestDroppedDuplicatesAreNoLag(t *testing.T) {
	x := &tools{t, startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none",
		"--set", "group.initial.rebalance.delay.ms=0", "--set", "offsets.topic.num.partitions=1",
		"--set", "transaction.state.log.num.partitions=1")}
	defer x.d.stop(t)
	storeDuplicates(x) // records at 0, 1 and 3; the log ends at 8
	stands := func(committed, lag int64) {
		t.Helper()
		g := read[[]describedGroup](x, "group", "describe", "g")[0]
		if o := g.Offsets[0]; o.Committed != committed || o.Lag != lag || g.Lag != lag {
			t.Errorf("%+v; want offset %d and lag %d", g, committed, lag)
		}
	}
	x.prints("consume pay -g g -n 2", "1 2")
	stands(2, 2)
	x.prints("consume pay -g g -e", "3")
	stands(8, 0)
	for range 6 {
		x.feeds("a:1\n", exitOK, sendKeys)
	}
	stands(8, 0)
	x.prints("consume pay -g g -e", "")
	stands(14, 0)
	x.feeds("a:1\nd:4\nb:2\n", exitOK, sendKeys)
	stands(14, 2)
	x.prints("consume pay -g g -n 1", "4")
	stands(17, 0)

	x.feeds("e:5\nf:6\ng:7\n", exitOK, sendKeys)
	below := kadm.Offsets{}
	below.AddOffset("pay", 0, 19, -1)
	_, err := kadm.NewClient(x.client()).DeleteRecords(t.Context(), below)
	ok(t, err)
	x.feeds("", exitOK, "consume pay -g g -e", "pay-0: offsets 17 to 18 were deleted before they were read")
	x.feeds("", exitOK, "consume pay --from 3 -e", "pay-0 starts at offset 19 and ends at 20")
}

func TestConsumeNamesTheRange(t *testing.T) {
	x := withDaemon(t)
	x.must("topic", "create", "t", "empty")
	x.feeds("a\nb\nc\nd\n", exitOK, "produce t")
	x.feeds("", exitFailed, "consume t --from 999 -e", "--from 999 is out of range: t-0 starts at offset 0 and ends at 4")
	x.feeds("", exitOK, "consume t empty --from 3 -e", "empty-0 starts at offset 0 and ends at 0")
	x.prints("consume t --from 4 -e", "")

	notices, errs := io.Pipe()
	var out strings.Builder
	go func() {
		run(strings.Fields("consume t --from 999 -n 1 --bootstrap "+x.d.addr), streams{out: &out, err: errs})
		_ = errs.Close()
	}()
	_, err := bufio.NewReader(notices).ReadString('\n')
	ok(t, err)
	x.feeds("new\n", exitOK, "produce t")
	if rest, _ := io.ReadAll(notices); out.String() != "new\n" {
		t.Errorf("from beyond the end it printed %q and said %q", &out, rest)
	}
}

func TestProduceWarnsOfAnOldTimestamp(t *testing.T) {
	x := withDaemon(t)
	const line = `{"key":"k","value":"v","timestamp":1790000000}` + "\n"
	x.must("config", "set", "log.retention.ms=7d")
	x.feeds(line, exitOK, "produce new --json", "line 1: the timestamp 1790000000 (1970-01-21", "not seconds")
	for set, want := range map[string]int{
		"retention.ms=1h": 1, "retention.ms=-1": 0, "cleanup.policy=compact": 0, "message.timestamp.type=LogAppendTime": 0,
	} {
		topic := strings.ReplaceAll(set, "=", "-")
		x.must("topic", "create", topic, "--set", set)
		code, said := x.feed(line+line, "produce", topic, "--json")
		if code != exitOK || strings.Count(said, "warning") != want {
			t.Errorf("%s: status %d, said %q; want %d warnings", set, code, said, want)
		}
	}
}

func TestResetOffsetsAsksForOneTarget(t *testing.T) {
	_, out, _ := command("", "help", "group", "reset-offsets")
	if usage, _, _ := strings.Cut(out, "\n"); strings.Contains(usage, "--to-") || !strings.Contains(out, "one of") {
		t.Error(out)
	}
}
