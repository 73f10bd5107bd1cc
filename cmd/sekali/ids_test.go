package main

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/feature"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeIDSample, like writeSample, is for the day on which the format is new.
var writeIDSample = flag.Bool("write-id-sample", false, "write the sample with message ids and a prepared transaction")

const (
	idSample = "testdata/format-2-ids.tar.gz"
	sendKeys = "produce pay -K : --id-from-key"
)

func idFileOf(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "pay-0", "sekali.ids.*"))
	if err != nil || len(names) != 1 {
		t.Fatalf("id files: %v, %v", names, err)
	}
	return names[0]
}

func TestIDFromKey(t *testing.T) {
	x := withDaemon(t)
	x.feeds("a:1\n", exitFailed, sendKeys, "topic create pay --dedup 1h")
	x.must("topic", "create", "plain")
	x.feeds("a:1\n", exitFailed, "produce plain -K : --id-from-key", "has no message ids")
	x.feeds("", exitUsage, "produce plain --id-from-key", "--key-separator")
	x.feeds("", exitUsage, "topic create pay --dedup 3600", "--dedup")
	x.feeds("", exitUsage, "topic create pay --dedup 0s", "--dedup")
	x.feeds("", exitUsage, "topic create pay --dedup 3651d", "--dedup")
	x.feeds("", exitFailed, "topic create pay --dedup 1h --set sekali.dedup.window.ms=5000", "leave out one")
	x.must("topic", "create", "pay", "--dedup", "1h", "--set", "sekali.dedup.header=ce_id")
	if got := x.must("topic", "describe", "pay"); !strings.Contains(got, "3600000") {
		t.Errorf("describe: %s", got)
	}
	x.feeds("a:1\nb:2\n", exitOK, sendKeys+" -H x=1 -H y=2 -H z=3")
	x.feeds("b:2\nc:3\na:1\n", exitOK, sendKeys+" -z zstd")
	x.feeds("c:3\nd:4\n", exitOK, sendKeys+" --transaction")
	x.feeds(x.must("consume", "pay", "-e", "--json"), exitOK, "produce pay --json --id-from-key")
	x.feeds("a:other\n", exitFailed, sendKeys, "other content")
	x.feeds("e:5\n:6\n", exitFailed, sendKeys, "line 2", "no key")
	x.feeds(strings.Repeat("k", 257)+":7\n", exitFailed, sendKeys, "line 1", "257 bytes")
	x.feeds("f:8\n", exitFailed, sendKeys+" -H ce_id=g", "another id")
	x.prints("consume pay -e", "1 2 3 4 5")
}

// storeDuplicates leaves 1, 2 and 3 in a topic, with batches that lost some and all of their records.
func storeDuplicates(x *tools) {
	x.must("topic", "create", "pay", "--dedup", "30d")
	x.feeds("a:1\nb:2\n", exitOK, sendKeys)
	x.feeds("b:2\nc:3\na:1\n", exitOK, sendKeys+" -z gzip")
	x.feeds("c:3\n", exitOK, sendKeys+" --acks 1")
	x.feeds("a:1\nc:3\n", exitOK, sendKeys)
}

func TestIDsThroughTheTools(t *testing.T) {
	data, backup, restored := t.TempDir(), filepath.Join(t.TempDir(), "b"), filepath.Join(t.TempDir(), "r")
	x := sampleDaemon(t, data)
	storeDuplicates(x)
	says(t, exitOK, "", "backup", data, backup)
	x.d.stop(t)
	if code, out, _ := command("", "check", data); code != exitOK || strings.Contains(out, "sekali.ids") {
		t.Errorf("check: status %d: %s", code, out)
	}
	file := idFileOf(t, data)
	says(t, exitOK, "header=message-id newest=true end_offset=8", "dump", file)
	says(t, exitOK, "offset=3 digest=2e7d2c03a9507ae265ecf5b5356885a5", "dump", "--records", file)
	says(t, exitOK, "count=0", "dump", "--records", filepath.Join(data, "pay-0", "00000000000000000000.log"))

	sound, err := os.ReadFile(file)
	ok(t, err)
	ok(t, os.WriteFile(file, sound[:len(sound)-1], 0o600))
	says(t, exitFailed, "checksum mismatch", "dump", file)
	says(t, exitFailed, "no record is lost", "check", data)
	says(t, exitOK, "remove "+file, "check", "--repair", "--yes", data)
	says(t, exitOK, "", "restore", backup, restored)
	for _, dir := range []string{data, restored} {
		x = sampleDaemon(t, dir)
		x.feeds("c:3\nd:4\na:1\n", exitOK, sendKeys)
		x.prints("consume pay -e", "1 2 3 4") // the last offset has no record
		x.must("topic", "alter", "pay", "--unset", "sekali.dedup.window.ms")
		x.d.stop(t)
		says(t, exitOK, "", "check", dir)
		if names, err := store.Features(vfs.OS(), dir); !slices.Contains(names, feature.MessageIDs) {
			t.Errorf("features of %s: %v, %v", dir, names, err)
		}
	}
}

// A record that a repair has given up is stored when it is sent again.
func TestRepairForgetsLostIDs(t *testing.T) {
	data := t.TempDir()
	x := sampleDaemon(t, data)
	storeDuplicates(x)
	x.feeds("d:damaged\n", exitOK, sendKeys)
	x.feeds("e:5\n", exitOK, sendKeys)
	x.d.stop(t)
	log := filepath.Join(data, "pay-0", "00000000000000000000.log")
	b, err := os.ReadFile(log)
	ok(t, err)
	ok(t, os.WriteFile(log, bytes.Replace(b, []byte("damaged"), []byte("-------"), 1), 0o600))
	says(t, exitOK, "remove "+idFileOf(t, data), "check", "--repair", "--yes", data)
	x = sampleDaemon(t, data)
	x.feeds("a:1\nd:damaged\ne:5\n", exitOK, sendKeys)
	x.prints("consume pay -e", "1 2 3 5 damaged")
	x.d.stop(t)
	says(t, exitOK, "", "check", data)

	ok(t, os.Remove(filepath.Join(data, "sekali.meta"))) // and with it the record that the topic had ids
	says(t, exitOK, "", "check", "--repair", "--yes", data)
	x = sampleDaemon(t, data)
	x.prints("consume pay -e", "1 2 3 5 damaged")
	x.d.stop(t)
	says(t, exitOK, "", "check", data)
}

// Neither an id header without a window nor a transaction that is not prepared changes the format.
func TestUnusedFeaturesKeepTheFormat(t *testing.T) {
	data := t.TempDir()
	ok(t, unpack(sampleFile(1), data))
	before, err := os.ReadFile(filepath.Join(data, store.FormatFile))
	ok(t, err)
	x := serveFeatures(t, data)
	x.must("topic", "create", "pay", "--set", "sekali.dedup.window.ms=0", "--set", "sekali.dedup.max.ids=5")
	x.feeds("1\n1\n", exitOK, "produce pay -H message-id=a --transaction")
	x.prints("consume pay -e", "1 1")
	x.must("txn", "list", "--prepared")
	x.d.stop(t)
	after, err := os.ReadFile(filepath.Join(data, store.FormatFile))
	ok(t, err)
	ids, err := filepath.Glob(filepath.Join(data, "*", "sekali.ids.*"))
	ok(t, err)
	_, err = os.Stat(filepath.Join(data, store.FeaturesFile))
	if err == nil || len(ids) > 0 || !bytes.Equal(before, after) {
		t.Errorf("format %q, was %q; id files %v; list of features: %v", after, before, ids, err)
	}
}

func serveFeatures(t *testing.T, dir string) *tools {
	return sampleDaemon(t, dir, "transaction.two.phase.commit.enable=true")
}

// fillIDSample adds to storeDuplicates a prepared transaction with the pending id d and a duplicate.
func fillIDSample(t *testing.T, dir string) {
	x := serveFeatures(t, dir)
	storeDuplicates(x)
	claim := strings.TrimSpace(x.must("txn", "recover", "teller"))
	cl := x.client(kgo.TransactionalID("teller"))
	ok(t, cl.BeginTransaction())
	for _, r := range [][2]string{{"a", "1"}, {"d", "4"}} {
		ok(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "pay", Key: []byte(r[0]), Value: []byte(r[1]),
			Headers: []kgo.RecordHeader{{Key: "message-id", Value: []byte(r[0])}}}).FirstErr())
	}
	x.must("txn", "prepare", "teller", "--claim", claim)
	x.d.stop(t)
}

// The sample's settled ids may have expired by now, but none does in the first minutes after a start.
func TestFormatWithIDs(t *testing.T) {
	if *writeIDSample {
		dir := t.TempDir()
		fillIDSample(t, dir)
		ok(t, pack(dir, idSample))
	}
	dir := t.TempDir()
	ok(t, unpack(idSample, dir))
	says(t, exitOK, "", "check", dir)
	says(t, exitOK, "pending_producer_id", "dump", idFileOf(t, dir))
	x := serveFeatures(t, dir)
	var b batch.Builder
	b.Add(batch.Record{Key: []byte("d"), Value: []byte("4"),
		Headers: []batch.Header{{Key: "message-id", Value: []byte("d")}}})
	pending := tell[*kmsg.ProduceResponse](x, rawclient.Produce(9, "pay", 0, b.Done(0, -1, -1, -1)))
	if code := pending.Topics[0].Partitions[0].ErrorCode; code != 19 {
		t.Errorf("an id of the prepared transaction gets code %d", code)
	}
	x.wantReadable("pay", "1 2 3")
	x.must("txn", "complete", "teller", "--token", read[txnResult](x, "txn", "recover", "teller").Token, "--commit")
	x.feeds("d:4\ne:5\nb:2\n", exitOK, sendKeys)
	x.prints("consume pay -e", "1 2 3 4 5")
	x.d.stop(t)
	says(t, exitOK, "", "check", dir)
	if strings.Contains(x.d.log.String(), "rebuilt from the log") {
		t.Errorf("the id file was not used: %s", x.d.log)
	}
}
