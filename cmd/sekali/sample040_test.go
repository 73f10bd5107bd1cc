package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/feature"
	"sekali/internal/share"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

var write040Samples = flag.String("write-040-samples", "", "the daemon of 8670882: let it write its samples")

// sample040 adds what 0.4.0 was the first to store: delayed, parked and redriven records, a manifest with pages, and on
// a single node a recycled file.
type sample040 struct{ *sample030 }

// take waits for the next n records of a queue.
func (s sample040) take(db *sekali.DB, queue, topic string, n int) (receipts []sekali.Receipt) {
	until(s.t, func() error {
		got, err := db.Take(s.t.Context(), queue, topic, sekali.TakeOptions{MaxRecords: n - len(receipts)})
		ok(s.t, err)

		for _, delivery := range got {
			receipts = append(receipts, delivery.Receipt)
		}
		if len(receipts) < n {
			return fmt.Errorf("%s has delivered %d of %d records", queue, len(receipts), n)
		}
		return nil
	})
	return receipts
}

// fillRetries leaves the offsets of "payouts" in the same states in two queues: 0 delayed, 1 given up, 2 given up and
// redriven, 3 accepted. The queue "letters" gives a record up with a dead letter, and "parking" parks it.
func (s sample040) fillRetries() {
	t, x, db, ctx := s.t, s.tools(), s.tools().connect(), s.t.Context()
	x.must("topic", "create", "payouts")
	x.must("queue", "create", "letters", "--topic", "payouts")
	x.must("queue", "create", "parking", "--topic", "payouts", "--dead-letter-topic", "", "--deliveries", "2",
		"--backoff", "0s")

	// Unlike `produce --not-before`, a Kafka client may name a time that no test will live to see.
	notBefore := []kgo.RecordHeader{{Key: share.NotBeforeHeader, Value: []byte("2200-01-01T00:00:00Z")}}
	ok(t, x.client().ProduceSync(ctx, &kgo.Record{Topic: "payouts", Headers: notBefore}).FirstErr())
	x.feeds("given-up\nredriven\naccepted\n", exitOK, "produce payouts")

	held := s.take(db, "letters", "payouts", 3)
	ok(t, db.RejectBecause(ctx, "account-closed", held[0], held[1]))
	ok(t, db.Accept(ctx, held[2]))
	x.comesToShow("payouts 0 2 1 account-closed", "queue", "redrive", "letters")

	held = s.take(db, "parking", "payouts", 3)
	ok(t, db.Release(ctx, held[0], held[1]))
	ok(t, db.Accept(ctx, held[2]))
	ok(t, db.Release(ctx, s.take(db, "parking", "payouts", 2)...))
	x.comesToShow("payouts 0 2 2 (parked)", "queue", "redrive", "parking")

	for _, queue := range []string{"letters", "parking"} {
		x.must("queue", "redrive", queue, "--partition", "0", "--offset", "2", "--execute")
	}
	s.showsRetries()
}

// showsRetries waits for the start of each queue, its depth, and its records that are locked, claimed, delayed, parked,
// dead, in a letter and dropped.
func (s sample040) showsRetries() {
	s.tools().comesToShow("payouts 0 0 2 0 0 1 0 0 1 0", "queue", "describe", "letters")
	s.tools().comesToShow("payouts 0 0 3 0 0 1 1 0 0 0", "queue", "describe", "parking")
}

func (s sample040) hasRetries() {
	x := s.tools()
	s.showsRetries()

	for queue, givenUp := range map[string]string{"letters": "0 1 1 account-closed", "parking": "0 1 2 (parked)"} {
		x.prints("queue redrive "+queue, "TOPIC PARTITION OFFSET DELIVERIES REASON payouts "+givenUp)
		x.prints("consume payouts -e --queue "+queue, "redriven")

		x.must("queue", "redrive", queue, "--execute")
		x.prints("consume payouts -e --queue "+queue, "given-up")
	}
}

// claimBucket lets the unpacked directories, which are copies, write to the bucket. They first wait for their original.
func (s sample040) claimBucket() {
	until(s.t, func() error {
		if code, _, errs := s.tools().run("tier", "claim", "--execute"); code != exitOK {
			return errors.New(errs)
		}
		return nil
	})
}

// segmentRecord returns a value of which a segment of 1,024 bytes takes only one.
func segmentRecord(offset int) string { return fmt.Sprintf("%0600d", offset) }

func (s sample040) writeSegments(topic string, from, to int) {
	for offset := from; offset < to; offset++ {
		s.tools().feeds(segmentRecord(offset)+"\n", exitOK, "produce -z none "+topic)
	}
}

func (s sample040) hasSegments(topic string, from, to int) {
	var want []string
	for offset := from; offset < to; offset++ {
		want = append(want, segmentRecord(offset))
	}
	s.tools().prints("consume -e "+topic, strings.Join(want, " "))
}

// pagedRecords are so many objects that their manifest needs a page.
const pagedRecords = 40

func (s sample040) fillPages() {
	x := s.tools()
	x.must("topic", "create", "history", "--set", "internal.segment.bytes=1024", "--set", "remote.storage.enable=true",
		"--set", "retention.ms=-1", "--set", "local.retention.bytes=1")
	s.writeSegments("history", 0, pagedRecords)
	x.must("tier", "status", "--wait", "1m")
}

// hasPages also continues the manifest until its page is replaced.
func (s sample040) hasPages() {
	s.hasSegments("history", 0, pagedRecords)

	s.writeSegments("history", pagedRecords, 2*pagedRecords)
	s.tools().must("tier", "status", "--wait", "1m")
	s.hasSegments("history", 0, 2*pagedRecords)
}

// busySegmentBytes leaves old batches in a recycled file, whose first block is zeroed.
const busySegmentBytes = 8192

// endsInARecycledFile fails unless the last segment of "busy" is longer than a full one, as only its trailer makes it.
func endsInARecycledFile(home string) error {
	segments, err := filepath.Glob(filepath.Join(home, "node1", "busy-0", "*.log"))
	if err != nil || len(segments) == 0 {
		return errors.Join(err, errors.New("the topic has no segment"))
	}

	last := slices.Max(segments)
	info, err := os.Stat(last)
	if err == nil && info.Size() <= busySegmentBytes {
		err = fmt.Errorf("%s is not recycled", last)
	}
	return err
}

// fillRecycled writes and trims "busy" until its last two records are left, the later one in a recycled file.
func (s sample040) fillRecycled() {
	x, end := s.tools(), 1
	x.must("topic", "create", "busy", "--set", fmt.Sprint("internal.segment.bytes=", busySegmentBytes))
	s.writeSegments("busy", 0, end)

	until(s.t, func() error {
		x.must("topic", "trim", "busy", "--before", fmt.Sprint(end-1), "--execute")
		s.writeSegments("busy", end, end+1)
		end++

		return endsInARecycledFile(s.home)
	})
	ok(s.t, os.WriteFile(filepath.Join(s.home, "busy-end"), fmt.Append(nil, end), 0o600))
}

func (s sample040) hasRecycled() {
	text, err := os.ReadFile(filepath.Join(s.home, "busy-end"))
	ok(s.t, err)
	var end int
	_, err = fmt.Sscan(string(text), &end)
	ok(s.t, err)

	s.writeSegments("busy", end, end+1)
	s.hasSegments("busy", end-2, end+1)
}

// hasFeatures checks that the first node of a sample has used these features.
func hasFeatures(t *testing.T, home string, want ...string) {
	features, err := store.Features(vfs.OS(), filepath.Join(home, "node1"))
	ok(t, err)

	for _, feature := range want {
		if !slices.Contains(features, feature) {
			t.Errorf("the sample has the features %q, and not %s", features, feature)
		}
	}
}

// unpackSample040 returns a folder with a sample's files, after it has checked them and their formats.
func unpackSample040(t *testing.T, sample string, nodes int) (home string) {
	home = t.TempDir()
	ok(t, unpack(sample, home))

	if nodes == 1 {
		hasFeatures(t, home, "queue-delays", feature.TierPages, "recycled-segments", "wal")
		ok(t, endsInARecycledFile(home))
	} else {
		hasFeatures(t, home, feature.TierPages, "cluster-level-5")
	}

	pages, err := filepath.Glob(filepath.Join(home, "bucket", "segments", "*", "*", "*.page"))
	if len(pages) == 0 {
		t.Errorf("the sample's bucket has no page: %v", err)
	}

	for id := 1; id <= nodes; id++ {
		dir := filepath.Join(home, fmt.Sprint("node", id))
		says(t, exitOK, "checked too", "check", "--tier", dir, "--set", tierURL(home))
	}
	return home
}

// fill writes what has expects. The kill must follow at once, while the last records are in the write-ahead log alone.
func (s sample040) fill(program string) {
	s.fillPages() // before the backups of fillTier, which then have pages too
	s.fillTier()
	s.fillMirror(program)
	s.fillQueue()
	s.fillRetries()
	if len(s.nodes) == 1 {
		s.fillRecycled()
	}
	s.useEveryFeature()
}

func (s sample040) has() {
	ok(s.t, s.onlyInBucket())
	s.claimBucket()

	s.hasRetries() // first, since the status is not healthy while a record is parked
	s.hasEveryFeature()
	s.hasQueue()
	s.hasTier()
	s.hasPages()
	s.hasMirror()
	if len(s.nodes) == 1 {
		s.hasRecycled()
	}
}

func writeSample040(t *testing.T, sample string, nodes int) {
	s := sample040{startSample030(t, portsUpTo040, t.TempDir(), nodes, *write040Samples)}
	s.tools().must("cluster", "status", "--wait", "1m")

	s.fill(*write040Samples)
	s.killAndPack(s.home, sample)
}

func openSample040(t *testing.T, sample string, nodes int) {
	s := sample040{startSample030(t, portsUpTo040, unpackSample040(t, sample, nodes), nodes, "")}
	s.has()
	s.wentOn()
}

// restoreSample040 serves the newest backup in a sample's bucket.
func restoreSample040(t *testing.T, sample string) sample040 {
	home := t.TempDir()
	ok(t, unpack(sample, home))

	s := sample040{bucketRestores(t, home)}
	s.hasSegments("history", 0, pagedRecords)
	return s
}

// TestSamplesOf040: this program opens what 8670882 left when it was killed, as one node and as three.
func TestSamplesOf040(t *testing.T) {
	slow.Test(t)
	for name, nodes := range map[string]int{"single": 1, "cluster": 3} {
		sample := fmt.Sprintf("testdata/8670882-%s.tar.gz", name)
		if *write040Samples != "" {
			t.Run("write "+name, func(t *testing.T) { writeSample040(t, sample, nodes) })
		}

		t.Run(name, func(t *testing.T) { openSample040(t, sample, nodes) })
		t.Run(name+" from its bucket", func(t *testing.T) { restoreSample040(t, sample) })
	}
}
