package broker

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/broker/settings"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/vfs"
)

func dedupFor(maxIDs int) map[string]string {
	return map[string]string{"sekali.dedup.window.ms": "1h", "sekali.dedup.max.ids": strconv.Itoa(maxIDs)}
}

// idBatch makes a batch of records written as "id" or "id=value".
func idBatch(attrs batch.Attrs, pid int64, epoch int16, seq int32, records ...string) batch.View {
	b := batch.Builder{BaseTime: time.Now().UnixMilli()}
	for _, text := range records {
		id, _, _ := strings.Cut(text, "=")
		b.Add(batch.Record{Value: []byte(text), Headers: []batch.Header{{Key: "message-id", Value: []byte(id)}}})
	}
	return b.Done(attrs, pid, epoch, seq)
}

func sendIDs(t *testing.T, c *rawclient.Client, partition int32, pid int64, seq int32,
	records ...string) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	return produced(t, c, rawclient.Produce(9, "t", partition, idBatch(0, pid, 0, seq, records...)))
}

func storedAt(t *testing.T, p kmsg.ProduceResponseTopicPartition, base int64) {
	t.Helper()
	if p.ErrorCode != 0 || p.BaseOffset != base {
		t.Fatalf("code %d and base offset %d, want offset %d", p.ErrorCode, p.BaseOffset, base)
	}
}

func rejectedWith(t *testing.T, p kmsg.ProduceResponseTopicPartition, code *kerr.Error, text string) {
	t.Helper()
	if p.ErrorCode != code.Code || p.ErrorMessage == nil || !strings.Contains(*p.ErrorMessage, text) {
		t.Fatalf("%+v, want %s and %q", p, code.Message, text)
	}
}

func TestResponsesToBatchesWithMessageIDs(t *testing.T) {
	n := start(t, func(c *Config) { c.Admin = "127.0.0.1:0" })
	n.coordinate()
	n.topic("t", 2, dedupFor(4))
	c := n.dial()
	storedAt(t, sendIDs(t, c, 0, 1, 0, "a", "b"), 0)
	storedAt(t, sendIDs(t, c, 0, 2, 0, "b"), 1)
	storedAt(t, sendIDs(t, c, 1, 2, 0, "a"), 0)
	storedAt(t, sendIDs(t, c, 0, 2, 1, "a", "c"), 3)

	conflict := sendIDs(t, c, 1, 3, 0, "new", "c=other")
	rejectedWith(t, conflict, kerr.InvalidRecord, "in partition 0 at offset 4")
	if len(conflict.ErrorRecords) != 1 || conflict.ErrorRecords[0].RelativeOffset != 1 {
		t.Errorf("records to blame: %+v", conflict.ErrorRecords)
	}
	x := n.transact("x")
	r := rawclient.Produce(12, "t", 0, idBatch(batch.AttrTransactional, x.pid, x.epoch, 0, "a", "d"))
	r.TransactionID = &x.id
	storedAt(t, produced(t, x.c, r), 5)
	rejectedWith(t, sendIDs(t, c, 1, 3, 0, "d"), kerr.NotEnoughReplicas, "open transaction")
	rejectedWith(t, sendIDs(t, c, 0, 3, 0, "e"), kerr.NotEnoughReplicas, "sekali.dedup.max.ids")
	rejectedWith(t, sendIDs(t, c, 1, 3, 0, "e", "f", "g", "h", "i"), kerr.MessageTooLarge, "sekali.dedup.max.ids")
	storedAt(t, sendIDs(t, c, 0, 2, 0, "b"), 1) // a retry, with the table full

	page := adminPage(n, "/metrics")
	for _, line := range []string{
		`sekali_duplicate_records_total{by="id",topic="t"} 4`, `sekali_duplicate_records_total{by="sequence",topic="t"} 1`,
		`sekali_dedup_refused_total{reason="full",topic="t"} 2`, `sekali_dedup_ids{topic="t"} 4`,
		`sekali_dedup_refused_total{reason="conflict",topic="t"} 1`, `sekali_dedup_fill_ratio{topic="t"} 1`,
	} {
		if !strings.Contains(page, line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}
	if code := x.end(5, false).ErrorCode; code != 0 {
		t.Fatalf("abort: code %d", code)
	}
	storedAt(t, sendIDs(t, c, 1, 3, 0, "d"), 1)
}

func TestADuplicateOfADamagedRecordIsRejected(t *testing.T) {
	const dir, name = "/data/t-0", "00000000000000000000.log"
	disk := vfs.NewMem()
	with := func(c *Config) { c.Store.FS = disk }
	n := start(t, with)
	n.topic("t", 2, dedupFor(10))
	for i, record := range []string{"a", "b=whole", "c"} {
		storedAt(t, sendIDs(t, n.dial(), 0, 1, int32(i), record), int64(i))
	}
	restartWith := func(from, to string) *rawclient.Client {
		n.stop()
		b, err := vfs.ReadFile(disk, dir+"/"+name)
		if err == nil {
			err = vfs.WriteFileAtomic(disk, dir, name, bytes.Replace(b, []byte(from), []byte(to), 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		n = start(t, with)
		return n.dial()
	}
	c := restartWith("whole", "wrong")
	for partition := range int32(2) { // before and after a reader has met the damage
		rejectedWith(t, sendIDs(t, c, partition, 2, 0, "a", "b=whole"), kerr.NotEnoughReplicas, "damaged")
		if code := fetched(t, c, rawclient.Fetch(12, "t", 0, 1)).ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Fatalf("a fetch of the damaged record gets code %d", code)
		}
	}
	storedAt(t, sendIDs(t, c, 0, 3, 0, "c"), 2)
	storedAt(t, sendIDs(t, restartWith("wrong", "whole"), 0, 2, 0, "a", "b=whole"), 0)
}

func TestOnlyTopicsWithMessageIDsDescribeTheirSettings(t *testing.T) {
	n := start(t, nil)
	n.topic("plain", 1, nil)
	n.topic("t", 1, dedupFor(10))
	for _, c := range []struct {
		topic string
		names []string
		want  int
	}{{"plain", nil, 0}, {"plain", []string{"sekali.dedup.window.ms"}, 1}, {"t", nil, 7}} {
		all := n.settings.DescribeTopic(n.store.Catalog().ByName[c.topic].Config, c.names, false, false)
		own := slices.DeleteFunc(all, func(d settings.Described) bool { return !strings.HasPrefix(d.Name, "sekali.") })
		if len(own) != c.want {
			t.Errorf("%+v: %d settings", c, len(own))
		}
	}
}

// sendAll sends the ids below n to the topic t, in batches of about size records, and waits for all of them.
func sendAll(t *testing.T, cl *kgo.Client, n, size int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	for from := 0; from < n; from += size {
		var records []*kgo.Record
		for i := from; i < min(from+size, n); i++ {
			id := []byte(strconv.Itoa(i))
			records = append(records, &kgo.Record{Topic: "t", Value: id,
				Headers: []kgo.RecordHeader{{Key: "message-id", Value: id}}})
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// holdsEachOnce reads the partitions of the topic t as an old reader with a small buffer does.
func holdsEachOnce(t *testing.T, c *rawclient.Client, partitions int32, n int) {
	t.Helper()
	seen := make([]int, n)
	for partition := range partitions {
		for next := int64(0); ; {
			r := rawclient.Fetch(11, "t", partition, next)
			r.Topics[0].Partitions[0].PartitionMaxBytes, r.MaxWaitMillis = 150, 0
			p := fetched(t, c, r)
			if len(p.RecordBatches) == 0 {
				if p.ErrorCode != 0 || p.HighWatermark != next {
					t.Fatalf("partition %d at offset %d: %+v", partition, next, p)
				}
				break
			}
			for _, v := range batches(t, p.RecordBatches) {
				if err := v.Records(func(r batch.Record) error {
					i, err := strconv.Atoi(string(r.Value))
					seen[i]++
					return err
				}); err != nil || v.Count() == 0 {
					t.Fatalf("partition %d at offset %d: %d records, %v", partition, next, v.Count(), err)
				}
				next = v.LastOffset() + 1
			}
		}
	}
	if i := slices.IndexFunc(seen, func(times int) bool { return times != 1 }); i >= 0 {
		t.Errorf("id %d is stored %d times", i, seen[i])
	}
}

func TestAProgramThatRestartsAndSendsAgainStoresEachIDOnce(t *testing.T) {
	fs := vfs.NewMem()
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for run, codec := range codecs {
		n := start(t, func(c *Config) { c.Store.FS = fs })
		if run == 0 {
			n.topic("t", 3, dedupFor(1000))
		}
		partitioner := kgo.RoundRobinPartitioner()
		if run%2 == 1 {
			partitioner = kgo.StickyPartitioner()
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr), kgo.ProducerBatchCompression(codec),
			kgo.RecordPartitioner(partitioner))
		if err != nil {
			t.Fatal(err)
		}
		sendAll(t, cl, 100*(run+1), 23+run*17)
		cl.Close()
		holdsEachOnce(t, n.dial(), 3, 100*(run+1))
		n.stop()
	}
}
