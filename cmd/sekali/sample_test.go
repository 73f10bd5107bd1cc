package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sekali/batch"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeSample makes the sample of the format this program writes: go test ./cmd/sekali -run TestFormats -write-sample.
// It is written once, when a format is new, and never again: it stands for the directories that are out there.
var writeSample = flag.Bool("write-sample", false, "write the sample directory of the present format")

// sampleSettings keep a sample from growing old: what expires by the clock must not, whatever year it is.
var sampleSettings = []string{
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.retention.ms=-1",
	"offsets.retention.minutes=2000000000", "transactional.id.expiration.ms=2000000000",
	"producer.id.expiration.ms=2000000000",
}

func sampleFile(version int) string { return fmt.Sprintf("testdata/format-%d.tar.gz", version) }

// sampleDaemon serves a directory with the settings of samples.
func sampleDaemon(t *testing.T, dir string, further ...string) *tools {
	t.Helper()
	words := []string{"--data", dir, "--listen", "127.0.0.1:0", "--admin", "none"}
	for _, s := range append(further, sampleSettings...) {
		words = append(words, "--set", s)
	}
	return &tools{t, startDaemon(t, words...)}
}

// samplePID is the producer id of the plain idempotent producer of a sample.
const samplePID = 4711

// tell sends one request on a connection of its own.
func tell[R kmsg.Response](x *tools, r kmsg.Request) R {
	x.t.Helper()
	c, err := rawclient.Dial(x.d.addr)
	ok(x.t, err)
	defer c.Close()
	resp, err := c.Call(r)
	ok(x.t, err)
	return resp.(R)
}

// sampleValue is the value of the record of a sequence.
func sampleValue(seq int) string { return (strconv.Itoa(seq) + "..........")[:10] }

// write produces one batch of n records and returns its base offset.
func (x *tools) write(topic, txn string, pid int64, epoch int16, seq int32, n int) int64 {
	x.t.Helper()
	attrs := batch.Attrs(0)
	if txn != "" {
		attrs = 0x10 // transactional
	}
	r := rawclient.Produce(9, topic, 0, rawclient.Batch(attrs, pid, epoch, seq, n, len(sampleValue(0))))
	if txn != "" {
		r.TransactionID = &txn
	}
	p := tell[*kmsg.ProduceResponse](x, r).Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		x.t.Fatalf("%s, producer %d, sequence %d: code %d", topic, pid, seq, p.ErrorCode)
	}
	return p.BaseOffset
}

// begin opens a transaction over the topic and the group of the sample.
func (x *tools) begin(txn string) (pid int64, epoch int16) {
	x.t.Helper()
	in := kmsg.NewPtrInitProducerIDRequest()
	in.Version, in.TransactionalID, in.TransactionTimeoutMillis = 4, &txn, 900_000
	in.ProducerID, in.ProducerEpoch = -1, -1
	got := tell[*kmsg.InitProducerIDResponse](x, in)
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch = 3, txn, got.ProducerID, got.ProducerEpoch
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "bank", Partitions: []int32{0}}}
	code := tell[*kmsg.AddPartitionsToTxnResponse](x, add).Topics[0].Partitions[0].ErrorCode
	if got.ErrorCode != 0 || code != 0 {
		x.t.Fatalf("%s: codes %d and %d", txn, got.ErrorCode, code)
	}
	return got.ProducerID, got.ProducerEpoch
}

// stage commits an offset of the group inside a transaction.
func (x *tools) stage(txn string, pid int64, epoch int16, offset int64) {
	x.t.Helper()
	add := kmsg.NewPtrAddOffsetsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = 3, txn, pid, epoch, "readers"
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.TransactionalID, r.Group, r.ProducerID, r.ProducerEpoch = 3, txn, "readers", pid, epoch
	r.Generation = -1
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders",
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	if a := tell[*kmsg.AddOffsetsToTxnResponse](x, add); a.ErrorCode != 0 {
		x.t.Fatalf("%s: code %d", txn, a.ErrorCode)
	}
	if a := tell[*kmsg.TxnOffsetCommitResponse](x, r); a.Topics[0].Partitions[0].ErrorCode != 0 {
		x.t.Fatalf("%s: code %d", txn, a.Topics[0].Partitions[0].ErrorCode)
	}
}

func (x *tools) end(txn string, pid int64, epoch int16, commit bool) {
	x.t.Helper()
	r := kmsg.NewPtrEndTxnRequest()
	r.Version, r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = 3, txn, pid, epoch, commit
	if a := tell[*kmsg.EndTxnResponse](x, r); a.ErrorCode != 0 {
		x.t.Fatalf("end of %s: code %d", txn, a.ErrorCode)
	}
}

// offset is what the group has committed.
func (x *tools) offset() int64 {
	x.t.Helper()
	r := kmsg.NewPtrOffsetFetchRequest()
	r.Version, r.Group = 5, "readers"
	r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	return tell[*kmsg.OffsetFetchResponse](x, r).Topics[0].Partitions[0].Offset
}

// fillSample writes what samples hold: 40 records of an idempotent producer in several segments, of which the first
// were deleted; a committed, an aborted and an open transaction, each with an offset of a group.
func fillSample(t *testing.T, dir string) {
	x := sampleDaemon(t, dir)
	x.must("topic", "create", "orders", "--set", "internal.segment.bytes=600")
	x.must("topic", "create", "bank")
	for i := range int32(20) {
		x.write("orders", "", samplePID, 0, 2*i, 2)
	}
	del := kmsg.NewPtrDeleteRecordsRequest()
	del.Version = 1
	del.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "orders",
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 10}}}}
	if a := tell[*kmsg.DeleteRecordsResponse](x, del); a.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", a)
	}
	find := kmsg.NewPtrFindCoordinatorRequest() // the first one makes the internal topics
	find.Version, find.CoordinatorKey, find.CoordinatorType = 3, "committed", 1
	if a := tell[*kmsg.FindCoordinatorResponse](x, find); a.ErrorCode != 0 {
		t.Fatalf("%+v", a)
	}
	for i, txn := range []string{"committed", "aborted", "open"} {
		pid, epoch := x.begin(txn)
		x.write("bank", txn, pid, epoch, 0, 2)
		x.stage(txn, pid, epoch, int64(20+i))
		if txn != "open" {
			x.end(txn, pid, epoch, txn == "committed")
		}
	}
	x.d.stop(t)
}

// TestFormats: this program opens a directory of every format there was, with all records, groups, transactions and
// answers to retries, and goes on with it.
func TestFormats(t *testing.T) {
	if *writeSample {
		dir := t.TempDir()
		fillSample(t, dir)
		ok(t, pack(dir, sampleFile(store.FormatVersion)))
	}
	for version := 1; version <= store.FormatVersion; version++ {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			dir := t.TempDir()
			ok(t, unpack(sampleFile(version), dir))
			if code, out, errs := command("", "check", dir); code != exitOK {
				t.Errorf("check: status %d, %s%s", code, out, errs)
			}
			x := sampleDaemon(t, dir)
			lookAtSample(x)
			x.d.stop(t)
			if code, out, errs := command("", "check", dir); code != exitOK {
				t.Errorf("check afterwards: status %d, %s%s", code, out, errs)
			}
		})
	}
}

func lookAtSample(x *tools) {
	x.t.Helper()
	records := func(topic string, flags ...string) string {
		x.t.Helper()
		return strings.Join(strings.Fields(x.must(append([]string{"consume", topic, "-e"}, flags...)...)), " ")
	}
	var want []string
	for i := 10; i < 40; i++ {
		want = append(want, sampleValue(i))
	}
	if got := records("orders"); got != strings.Join(want, " ") {
		x.t.Errorf("orders holds %s", got)
	}
	for _, i := range []int32{19, 15, 8} { // the newest, the oldest of the window, one older than that
		if at := x.write("orders", "", samplePID, 0, 2*i, 2); at != int64(2*i) {
			x.t.Errorf("the retry of sequence %d is answered with offset %d", 2*i, at)
		}
	}
	if at := x.write("orders", "", samplePID, 0, 40, 1); at != 40 {
		x.t.Errorf("the next record is at %d", at)
	}
	two := sampleValue(0) + " " + sampleValue(1)
	if got := x.readable("bank"); got != two {
		x.t.Errorf("committed are %s", got)
	}
	if at := x.offset(); at != 20 {
		x.t.Errorf("the group is at %d", at)
	}
	type described struct {
		State string `json:"state"`
		PID   int64  `json:"producer_id"`
		Epoch int16  `json:"producer_epoch"`
	}
	for txn, state := range map[string]string{
		"committed": "CompleteCommit", "aborted": "CompleteAbort", "open": "Ongoing",
	} {
		if d := read[[]described](x, "txn", "describe", txn)[0]; d.State != state {
			x.t.Errorf("transactional id %s: %+v, want %s", txn, d, state)
		} else if txn == "open" { // its producer goes on, and what it did before and after counts together
			x.write("bank", txn, d.PID, d.Epoch, 2, 1)
			x.end(txn, d.PID, d.Epoch, true)
		}
	}
	if got := x.readable("bank"); got != two+" "+two+" "+sampleValue(2) {
		x.t.Errorf("committed are %s", got)
	}
	if at := x.offset(); at != 22 {
		x.t.Errorf("the group is at %d", at)
	}
}

// pack and unpack carry a directory as a compressed archive.
func pack(dir, name string) (err error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	z, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	w := tar.NewWriter(z)
	return errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), z.Close(), f.Close())
}

func unpack(name, dir string) error {
	f, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("every format has a sample: %w", err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		to := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			if err := os.MkdirAll(to, 0o755); err != nil {
				return err
			}
			continue
		}
		b, err := io.ReadAll(r)
		if err == nil {
			err = os.WriteFile(to, b, 0o644)
		}
		if err != nil {
			return err
		}
	}
}
