package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/storage/idmap"
	"sekali/internal/testkit/slow"
)

var write060Samples = flag.String("write-060-samples", "", "the daemon of 60ee3ea: let it write its samples")

// sample060 adds what 0.6.0 was the first to store: message ids in runs, and a consumer group with the hold and with
// implied offsets. Its protected topic has floors in the place of copied defaults.
type sample060 struct{ sample050 }

func startSample060(t *testing.T, ports samplePorts, home string, nodes int, program string,
	settings ...string) sample060 {
	return sample060{sample050{sample040{startSample030(t, ports, home, nodes, program, settings...)}}}
}

// The ids of "charges" are in two runs, which are too few for a merge, and the last ten in none.
const (
	chargeRuns    = 2
	chargesPerRun = 250
	charges       = chargeRuns*chargesPerRun + 10

	// A node writes a run when half of this memory is taken, and so long before its usual half a million ids.
	chargeMemory = 2 * (chargesPerRun - 1) * idmap.BytesPerID

	sendCharges = "produce charges -K : --id-from-key"
)

// numberedLines are the input for records whose id and value are their number.
func numberedLines(from, to int) string {
	var lines strings.Builder
	for n := from; n < to; n++ {
		fmt.Fprintf(&lines, "%d:%d\n", n, n)
	}
	return lines.String()
}

// sendCharges writes in a transaction, which lets all records enter the same run.
func (s sample060) sendCharges(from, to int) {
	s.tools().feeds(numberedLines(from, to), exitOK, sendCharges+" --transaction")
}

// runsOfCharges returns the content of the runs of all nodes, by path.
func runsOfCharges(t *testing.T, home string) map[string]string {
	names, err := filepath.Glob(filepath.Join(home, "node*", "charges-0", idmap.FilePrefix+"run.*[0-9]"))
	ok(t, err)

	runs := map[string]string{}
	for _, name := range names {
		data, err := os.ReadFile(name)
		ok(t, err)
		runs[name] = string(data)
	}
	return runs
}

func (s sample060) fillRuns() {
	s.tools().must("topic", "create", "charges", "--dedup", "3650d")

	for run := 1; run <= chargeRuns; run++ {
		s.sendCharges((run-1)*chargesPerRun, run*chargesPerRun)
		until(s.t, func() error {
			if got, want := len(runsOfCharges(s.t, s.home)), run*len(s.nodes); got != want {
				return fmt.Errorf("the nodes have %d runs, want %d", got, want)
			}
			return nil
		})
	}

	s.sendCharges(chargeRuns*chargesPerRun, charges)
}

// hasCharges sends every id again, and a new one.
func (s sample060) hasCharges() {
	x := s.tools()
	numbers := strings.Fields(numberLines(charges + 1))
	x.prints("consume charges -e", strings.Join(numbers[:charges], " "))

	x.feeds("0:other\n", exitFailed, sendCharges, "other content")
	s.sendCharges(0, charges+1)
	x.prints(fmt.Sprint("consume charges --count ", charges+1), strings.Join(numbers, " "))
}

// keptRuns fails if a node has rebuilt its ids from the log, which would hide that it cannot read the runs.
func (s sample060) keptRuns(before map[string]string) {
	if want := chargeRuns * len(s.nodes); len(before) != want {
		s.t.Errorf("the sample has %d runs, want %d", len(before), want)
	}

	after := runsOfCharges(s.t, s.home)
	for name, run := range before {
		if after[name] != run {
			s.t.Errorf("%s was removed or written again", name)
		}
	}
}

// fillHold gives the group "auditors" one committed offset, in statements-0, and two implied ones: 2 in statements-1,
// behind the records from before its commit, and 0 in "receipts", which it only holds. Trims then pass both, so a
// program that ignored the stored offsets could not find them again, and would count no loss.
func (s sample060) fillHold() {
	t, x := s.t, s.tools()
	x.must("topic", "create", "statements", "-p", "2")
	x.feeds("read\n", exitOK, "produce statements --partition 0")
	x.feeds("early\nearly\n", exitOK, "produce statements --partition 1")

	member := x.client(kgo.ConsumerGroup("auditors"), kgo.ConsumeTopics("statements"), kgo.DisableAutoCommit())
	ok(t, member.PollFetches(t.Context()).Err())
	ok(t, member.CommitRecords(t.Context(), &kgo.Record{Topic: "statements"}))
	ok(t, member.LeaveGroupContext(t.Context()))
	x.feeds("lost\nlost\n", exitOK, "produce statements --partition 1")
	x.comesToShow("old, in statements-1", "group", "describe", "auditors")

	x.must("topic", "create", "receipts", "--set", "internal.segment.bytes=1024")
	x.must("group", "alter", "auditors", "--set", "sekali.consumer.hold.enable=true",
		"--set", "sekali.consumer.hold.topics=receipts,statements")
	s.writeSegments("receipts", 0, 5)
	x.must("topic", "trim", "statements", "--before", "end", "--execute")
	x.comesToShow("old, in receipts-0", "group", "describe", "auditors")

	x.must("topic", "trim", "receipts", "--before", "2", "--execute")
	s.hasImpliedOffsets()
}

// hasImpliedOffsets waits for the loss of two statements and two receipts.
func (s sample060) hasImpliedOffsets() {
	until(s.t, func() error {
		_, out, errs := s.tools().run("group", "describe", "auditors", "--json")
		if !fourLost.MatchString(out) {
			return fmt.Errorf("the group has not lost 4 records: %s%s", out, errs)
		}
		return nil
	})
}

var fourLost = regexp.MustCompile(`"lost": ?4\b`)

// hasHold lets all receipts expire, and the group pass one. Retention must take that one alone.
func (s sample060) hasHold() {
	x := s.tools()
	x.shows("sekali.consumer.hold.topics receipts,statements", "group", "settings", "auditors")
	x.shows("statements 0 1", "group", "describe", "auditors")
	s.hasSegments("receipts", 2, 5)

	x.must("topic", "alter", "receipts", "--set", "retention.ms=1")
	x.must("group", "reset-offsets", "auditors", "--topic", "receipts", "--to-offset", "3", "--execute")
	until(s.t, func() error {
		starts, err := s.admin.ListStartOffsets(s.t.Context(), "receipts")
		if start, _ := starts.Lookup("receipts", 0); err == nil && start.Offset < 3 {
			return fmt.Errorf("retention has not followed the group: %+v", start)
		}
		return err
	})
	s.hasSegments("receipts", 3, 5)
}

// hasFloors wants the default under which "ledger" was protected, although the nodes now have a shorter one.
func (s sample060) hasFloors() {
	topics, err := s.admin.DescribeTopicConfigs(s.t.Context(), "ledger")
	ok(s.t, err)

	var got string
	for _, setting := range topics[0].Configs {
		if setting.Key == "retention.ms" {
			got = setting.MaybeValue()
		}
	}
	if got != "-1" {
		s.t.Errorf("the protected topic has retention.ms=%s, want -1", got)
	}
}

// A node with this setting writes the runs of "charges".
var smallIDMemory = fmt.Sprint("sekali.dedup.memory.bytes=", chargeMemory)

// These 285 years are less than the floor of the protected topic, which is for ever.
const shorterRetention = "log.retention.ms=9000000000000"

func (s sample060) fill(program string) {
	// These come first, so that the backups in the bucket have them too.
	s.fillRuns()
	s.fillHold()
	s.fillOrdered()
	s.fillCopies()
	s.fillProtected()

	s.sample040.fill(program)
}

// has needs the runs that the sample had before the start.
func (s sample060) has(runs map[string]string) {
	s.sample040.has()
	s.hasOrdered()
	s.hasCopies()
	s.hasProtected()

	s.hasFloors()
	s.hasCharges()
	s.hasImpliedOffsets()
	s.hasHold()
	s.keptRuns(runs)
}

func writeSample060(t *testing.T, sample string, nodes int) {
	s := startSample060(t, portsOf060, t.TempDir(), nodes, *write060Samples, smallIDMemory)
	s.tools().must("cluster", "status", "--wait", "1m")

	s.fillIDs()
	s.fill(*write060Samples)
	s.killAndPack(s.home, sample)
}

// unpackSample060 returns a folder with a sample's files, after it has checked them and their formats.
func unpackSample060(t *testing.T, sample string, nodes int) (home string) {
	home = unpackSample040(t, sample, nodes)

	if nodes == 1 {
		hasFeatures(t, home, "id-runs", "group-holds", "protection-floors")
	} else {
		hasFeatures(t, home, "id-runs", "cluster-level-7")
	}
	return home
}

func openSample060(t *testing.T, sample string, nodes int) {
	home := unpackSample060(t, sample, nodes)
	ok(t, everyState.onEveryNode(home, nodes))
	runs := runsOfCharges(t, home)

	s := startSample060(t, portsOf060, home, nodes, "", shorterRetention)
	s.has(runs)
	s.hasIDs()
	s.wentOn()
}

// restoreSample060 serves the newest backup in a sample's bucket, and checks it.
func restoreSample060(t *testing.T, sample string) {
	s := sample060{sample050{restoreSample040(t, sample)}}
	s.hasOrdered()
	s.hasCopies()
	s.hasProtected()
	s.hasCharges()
	s.hasHold()
}

// TestSamplesOf060: this program opens what 60ee3ea left when it was killed, as one node and as three.
func TestSamplesOf060(t *testing.T) {
	slow.Test(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/60ee3ea-%s.tar.gz", name)
		if *write060Samples != "" {
			t.Run("write "+name, func(t *testing.T) { writeSample060(t, sample, nodes) })
			continue // hasHold needs a sample older than clock.LineMargin, within which nothing expires after a restore
		}

		t.Run(name, func(t *testing.T) { openSample060(t, sample, nodes) })
		t.Run(name+" from its bucket", func(t *testing.T) { restoreSample060(t, sample) })
	}
}
