package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/storage/store"
	"sekali/internal/vfs"
)

var writeReleaseSamples = flag.String("write-release-samples", "", "the daemon of a2ef75b: let it write its samples")

var releaseSettings = []string{"transaction.two.phase.commit.enable=true", "sekali.wal.bytes=2MiB"}

// The topic "bulk" has enough records for a single node to buffer the next ones, and then lastRecord.
const (
	bulkRecords = 1500
	lastRecord  = "written just before the kill"
)

var bulk = strings.Repeat(strings.Repeat("x", 1000)+"\n", bulkRecords)

func (c *sampleCluster) tools() *tools { return &tools{c.t, &daemon{addr: c.nodes[0].addr}} }

// useEveryFeature writes what hasEveryFeature expects.
func (c *sampleCluster) useEveryFeature() {
	t, x := c.t, c.tools()
	for _, words := range []string{
		"topic create orders --set internal.segment.bytes=600", "topic create pay --dedup 30d", "topic create bulk",
		"topic create gone", "topic delete gone", "quota set --user alice producer_byte_rate=777",
		"group alter mixed --set consumer.session.timeout.ms=59999",
	} {
		x.must(strings.Fields(words)...)
	}
	c.nodes[0].run("a long password\n", "user", "set", "alice")
	x.feeds(bulk, exitOK, "produce bulk -z none")
	for i := range int32(20) {
		c.write(samplePID, 2*i)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 20, -1)
	ok(t, c.admin.CommitAllOffsets(t.Context(), "readers", offsets))
	c.mixGroup()

	x.feeds("a:plain\n", exitOK, sendKeys)
	x.feeds("a:plain\nb:committed\n", exitOK, sendKeys+" --transaction")
	begin := func(id string) *kgo.Client {
		cl := x.client(kgo.TransactionalID(id))
		ok(t, cl.BeginTransaction())
		ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "pay", Value: []byte(id)}).FirstErr())
		return cl
	}
	ok(t, begin("aborted").EndTransaction(t.Context(), kgo.TryAbort))
	claim := read[txnResult](x, "txn", "recover", "prepared").Claim
	begin("prepared")
	x.must("txn", "prepare", "prepared", "--claim", claim)
	x.feeds("small\n", exitOK, "produce bulk")
	x.feeds(lastRecord+"\n", exitOK, "produce bulk -z none")
}

// mixGroup gives the group "mixed" a member of each protocol.
func (c *sampleCluster) mixGroup() {
	classic := c.tools().client(kgo.ConsumerGroup("mixed"), kgo.ConsumeTopics("orders"), kgo.ClientID("of-classic"),
		kgo.DisableAutoCommit(), kgo.WithContext(c.t.Context()))
	ok(c.t, classic.PollFetches(c.t.Context()).Err())
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "mixed", "of-consumer", 60_000
	join.SubscribedTopicNames, join.Topics = []string{"pay"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	resp, err := join.RequestWith(c.t.Context(), c.client)
	ok(c.t, err)
	ok(c.t, kerr.ErrorForCode(resp.ErrorCode))
}

func (c *sampleCluster) hasEveryFeature() {
	t, x := c.t, c.tools()
	x.must("cluster", "status", "--wait", "1m")
	for want, words := range map[string]string{
		"alice": "user list", "777": "quota list", "59999": "group settings mixed",
		"of-classic": "group describe mixed --json", "of-consumer": "group describe mixed --json",
	} {
		if got := x.must(strings.Fields(words)...); !strings.Contains(got, want) {
			t.Errorf("%s lacks %q:\n%s", words, want, got)
		}
	}
	if got := x.must("topic", "list"); strings.Contains(got, "gone") {
		t.Errorf("a deleted topic is back:\n%s", got)
	}
	if retried, next := c.write(samplePID, 38), c.write(samplePID, 40); retried != 38 || next != 40 {
		t.Errorf("a retry is at offset %d and the next batch at %d, want 38 and 40", retried, next)
	}
	var orders []string
	for seq := range 42 {
		orders = append(orders, sampleValue(seq))
	}
	x.prints("consume orders -e", strings.Join(orders, " "))
	x.prints("consume bulk -e", strings.ReplaceAll(bulk, "\n", " ")+"small "+lastRecord)
	offsets, err := c.admin.FetchOffsets(t.Context(), "readers")
	if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 20 {
		t.Errorf("the group is at %+v, %v", at, err)
	}
	x.feeds("b:committed\na:plain\nc:new\n", exitOK, sendKeys)
	x.wantReadable("pay", "plain committed")
	x.must("txn", "complete", "prepared", "--token", read[txnResult](x, "txn", "recover", "prepared").Token, "--commit")
	x.prints("consume pay --count 4", "plain committed prepared new")
}

// needsItsRing checks that a single node's sample has every feature, and a record that only the write-ahead log holds.
func needsItsRing(t *testing.T, dir string) {
	features, err := store.Features(vfs.OS(), dir)
	ok(t, err)
	want := []string{"group-settings", "message-ids", "mixed-groups", "prepared-transactions", "quotas", "wal"}
	if slices.Sort(features); !slices.Equal(features, want) {
		t.Errorf("the sample has the features %q", features)
	}
	segment, err := os.ReadFile(filepath.Join(dir, "bulk-0", "00000000000000000000.log"))
	if err != nil || strings.Contains(string(segment), lastRecord) {
		t.Errorf("the sample's last record is not in the ring alone: %v", err)
	}
}

// TestSamplesOfTheRelease: this program opens what a2ef75b left when it was killed, as one node and as three.
func TestSamplesOfTheRelease(t *testing.T) {
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/a2ef75b-%s.tar.gz", name)
		if *writeReleaseSamples != "" {
			t.Run("write "+name, func(t *testing.T) { writeReleaseSample(t, sample, nodes) })
		}
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			ok(t, unpack(sample, home))
			for id := 1; id <= nodes; id++ {
				says(t, exitOK, "", "check", filepath.Join(home, fmt.Sprint("node", id)))
			}
			if nodes == 1 {
				needsItsRing(t, filepath.Join(home, "node1"))
			}
			c := portsUpTo040.start(t, home, nodes, "", releaseSettings...)
			c.hasEveryFeature()
			c.wentOn()
		})
	}
}

func (c *sampleCluster) wentOn() {
	for _, n := range c.nodes {
		if log := n.log.String(); strings.Contains(log, "level=ERROR") || strings.Contains(log, "founding") {
			c.t.Errorf("the node does not go on where it was:\n%s", log)
		}
	}
}

func writeReleaseSample(t *testing.T, sample string, nodes int) {
	home := t.TempDir()
	c := portsUpTo040.start(t, home, nodes, *writeReleaseSamples, releaseSettings...)
	c.tools().must("cluster", "status", "--wait", "1m")
	c.useEveryFeature()
	c.killAndPack(home, sample)
}

// killAndPack ends all nodes at one moment, and packs the folder that has their directories.
func (c *sampleCluster) killAndPack(home, sample string) {
	t := c.t
	for _, n := range c.nodes {
		ok(t, n.cmd.Process.Signal(syscall.SIGSTOP))
	}
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
		for _, pattern := range []string{"*.sock", "sekali.quorum/*.pem"} { // every start makes these anew
			names, err := filepath.Glob(filepath.Join(n.dir, pattern))
			ok(t, err)
			for _, name := range names {
				ok(t, os.Remove(name))
			}
		}
		trimPreallocated(t, n.dir)
	}
	ok(t, pack(home, sample))
}
