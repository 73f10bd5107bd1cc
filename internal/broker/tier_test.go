package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/blob"
	"sekali/internal/blob/bucket"
	"sekali/internal/clock"
	"sekali/internal/feature"
	"sekali/internal/front"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
	"sekali/internal/testkit/storetest"
	"sekali/internal/tier/tierformat"
	"sekali/internal/vfs"
	"sekali/internal/web/console"
	"sekali/meta"
)

// testBucket is a bucket that outlives nodes, and can be down or hold its downloads.
type testBucket struct {
	blob.Store
	down atomic.Bool
	held atomic.Pointer[chan struct{}]

	beforePut atomic.Pointer[func(name string) error]
}

var errBucketDown = errors.New("the bucket is down")

func newBucket() *testBucket { return &testBucket{Store: blob.NewDir(vfs.NewMem(), "/bucket")} }

func (b *testBucket) Get(ctx context.Context, name string, off, n int64) ([]byte, error) {
	if held := b.held.Load(); held != nil {
		select {
		case <-*held:
		case <-ctx.Done():
		}
	}
	if b.down.Load() {
		return nil, errBucketDown
	}
	return b.Store.Get(ctx, name, off, n)
}

func (b *testBucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if b.down.Load() {
		return errBucketDown
	}
	if before := b.beforePut.Load(); before != nil {
		if err := (*before)(name); err != nil {
			return err
		}
	}
	return b.Store.Put(ctx, name, body, size)
}

// testBuckets takes the place of S3, by URL.
var testBuckets sync.Map

func init() {
	bucket.OpenS3 = func(c bucket.Config, _ vfs.FS, _ clock.Clock) (blob.Store, error) {
		b, _ := testBuckets.Load(c.URL)
		return b.(blob.Store), nil
	}
}

// tiersTo turns tiering on, with the default directory if b is nil.
func tiersTo(t *testing.T, b *testBucket) func(*Config) {
	set := map[string]string{"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "5",
		"sekali.tier.backup.interval.ms": "-1"}
	if b != nil {
		set["sekali.tier.url"] = "s3://bucket/" + t.Name()
		testBuckets.Store(set["sekali.tier.url"], b)
	}
	return func(c *Config) {
		for name, value := range set {
			if err := c.Set(name, value); err != nil {
				t.Error(err)
			}
		}
	}
}

// tieredTopic keeps nothing on the disk that it can upload. pairs are more names and values.
func tieredTopic(pairs ...string) map[string]string {
	set := map[string]string{"remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1",
		"internal.segment.bytes": "1024"}
	for pair := range slices.Chunk(pairs, 2) {
		set[pair[0]] = pair[1]
	}
	return set
}

// tieredPart is partition 0 of topic t at one node.
type tieredPart struct {
	*node
	c *rawclient.Client
}

func tieredAt(n *node) tieredPart { return tieredPart{n, n.dial()} }

func (p tieredPart) local() *plog.Log { return p.store.Catalog().ByName["t"].Partitions[0] }

// write appends one record for each offset of [from, to), dated that many milliseconds after rawclient.Time.
func (p tieredPart) write(from, to int64) (logStart int64) {
	p.t.Helper()
	for offset := from; offset < to; offset++ {
		req := rawclient.Produce(9, "t", 0, rawclient.BatchAt(rawclient.Time+offset, 0, -1, -1, -1, 1, 200))
		var got kmsg.ProduceResponseTopicPartition
		eventually(p.t, "enough replicas", func() bool {
			got = call[*kmsg.ProduceResponse](p.t, p.c, req).Topics[0].Partitions[0]
			return got.ErrorCode != kerr.NotEnoughReplicas.Code
		})
		if logStart = got.LogStartOffset; got.ErrorCode != 0 || got.BaseOffset != offset {
			p.t.Fatalf("the record for offset %d: %+v", offset, got)
		}
	}
	return logStart
}

// tickUntil does the log's housekeeping without waiting for its turn.
func (p tieredPart) tickUntil(what string, holds func(*plog.Log) bool) {
	p.t.Helper()
	eventually(p.t, what, func() bool {
		l := p.local()
		if l != nil {
			l.Tick(time.Now().UnixMilli())
		}
		return l != nil && holds(l)
	})
}

func (p tieredPart) awaitMoved(end int64) {
	p.t.Helper()
	p.tickUntil("the records to leave the disk", func(l *plog.Log) bool { return l.Offsets().Start == end })
}

func (p tieredPart) fetchAt(offset int64) kmsg.FetchResponseTopicPartition {
	return call[*kmsg.FetchResponse](p.t, p.c, rawclient.Fetch(12, "t", 0, offset)).Topics[0].Partitions[0]
}

// wantRecords reads the partition with fetches that ask for no wait, and finds exactly what write has written.
func (p tieredPart) wantRecords(start, end int64) {
	p.t.Helper()
	if got := p.fetchAt(start - 1); got.ErrorCode != kerr.OffsetOutOfRange.Code && !p.clustered || got.ErrorCode == 0 {
		p.t.Fatalf("below the log start: %+v", got)
	}
	for next := start; next < end; {
		got := p.fetchAt(next)
		if got.ErrorCode != 0 || len(got.RecordBatches) == 0 || got.LogStartOffset != start || got.HighWatermark != end {
			p.t.Fatalf("at offset %d of %d to %d: %+v", next, start, end, got)
		}
		for rest := got.RecordBatches; len(rest) > 0; next++ {
			v, more, err := batch.Next(rest)
			if rest = more; err != nil || v.BaseOffset() != next || v.MaxTime() != rawclient.Time+next {
				p.t.Fatalf("another batch at offset %d: %v", next, err)
			}
		}
	}
}

func (p tieredPart) listed(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	return call[*kmsg.ListOffsetsResponse](p.t, p.c, &kmsg.ListOffsetsRequest{Version: 11, ReplicaID: -1,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}}).Topics[0].Partitions[0]
}

func (p tieredPart) wantListed(offsets map[int64]int64) {
	p.t.Helper()
	for timestamp, want := range offsets {
		if got := p.listed(timestamp); got.ErrorCode != 0 || got.Offset != want {
			p.t.Errorf("ListOffsets %d gives %+v, not offset %d", timestamp, got, want)
		}
	}
}

func (p tieredPart) deleteBelow(offset int64) {
	p.t.Helper()
	got := call[*kmsg.DeleteRecordsResponse](p.t, p.c, &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 30_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t",
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}}).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.LowWatermark != offset {
		p.t.Fatalf("deleting below %d: %+v", offset, got)
	}
}

func (p tieredPart) alter(pairs ...string) {
	p.t.Helper()
	if err := storetest.Alter(p.store, p.store.Catalog().ByName["t"].ID, tieredTopic(pairs...)); err != nil {
		p.t.Fatal(err)
	}
}

// startTiered returns a single node that has moved 20 records to its bucket.
func startTiered(t *testing.T, b *testBucket) (tieredPart, *vfs.Mem) {
	n := startNode(t, tiersTo(t, b))
	n.topic("t", 1, tieredTopic())
	p := tieredAt(n.node)
	p.write(0, 20)
	p.awaitMoved(20)
	return p, n.fs
}

func TestTieredTopicReadsWhole(t *testing.T) {
	t.Parallel()
	p, fs := startTiered(t, nil)
	first := p.Epoch()
	p.stop()
	p = tieredAt(startNodeOn(t, fs, tiersTo(t, nil), withHTTP).node)
	p.write(20, 30)
	p.awaitMoved(30)
	p.wantListed(map[int64]int64{-3: 29})
	p.alter("local.retention.bytes", "-2")
	if start := p.write(30, 32); start != 0 {
		t.Errorf("Produce reports the log start %d", start)
	}
	p.wantRecords(0, 32)
	p.wantListed(map[int64]int64{-1: 32, -2: 0, -3: 31, -4: 30, -5: 29, -6: 30, 0: 0,
		rawclient.Time + 7: 7, rawclient.Time + 31: 31, rawclient.Time + 32: -1})
	if got := p.listed(rawclient.Time + 7); got.LeaderEpoch != first {
		t.Errorf("offset 7 is of epoch %d, not %d", got.LeaderEpoch, first)
	}
	ended := call[*kmsg.OffsetForLeaderEpochResponse](t, p.c, &kmsg.OffsetForLeaderEpochRequest{Version: 4,
		ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t",
			Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: first}}}}})
	if got := ended.Topics[0].Partitions[0]; got.EndOffset != 20 || got.LeaderEpoch != first {
		t.Errorf("the first epoch ends at %+v", got)
	}
	page := p.reportOn(&console.Query{Records: &console.RecordQuery{TP: console.TP{Topic: "t"}}}).Records
	if page.Start != 0 || len(page.Entries) != 32 || page.Fault != "" {
		t.Errorf("the console shows %+v", page)
	}
	p.webClient().want(200, `"hits":25,"searched":32,"total":32,"done":true,"complete":true`,
		fmt.Sprint(searchT, "?from=@", rawclient.Time+7), "")
	p.deleteBelow(5)
	p.wantRecords(5, 32)
	p.wantListed(map[int64]int64{-2: 5, 0: 5})
	p.deleteBelow(31)
	p.wantRecords(31, 32)
}

func TestTieredTransactionsAndIDs(t *testing.T) {
	t.Parallel()
	p, _ := startTiered(t, nil)
	x := p.transact("x")
	for seq, commit := range []bool{false, true} {
		eventually(t, "a transaction", func() bool { return x.add(3, "t")[0] == 0 })
		if got := x.produce(9, "t", int32(seq)); got.ErrorCode != 0 || x.end(3, commit).ErrorCode != 0 {
			t.Fatalf("the transaction: %+v", got)
		}
	}
	p.awaitMoved(24)
	page, err := p.Front().As(front.Owner).Read(t.Context(), front.Position{Topic: "t", Offset: 20}, front.ReadOptions{})
	if err != nil || len(page.Records) != 1 || page.Records[0].At.Offset != 22 {
		t.Fatalf("committed are %+v, %v", page.Records, err)
	}

	p.alter("sekali.dedup.window.ms", "3600000")
	b := batch.Builder{BaseTime: rawclient.Time}
	b.Add(batch.Record{Value: []byte("v"), Headers: []batch.Header{{Key: "message-id", Value: []byte("a")}}})
	withID := rawclient.Produce(9, "t", 0, bytes.Clone(b.Done(0, -1, -1, -1)))
	eventually(t, "the table of ids", func() bool {
		return call[*kmsg.ProduceResponse](t, p.c, withID).Topics[0].Partitions[0].ErrorCode == 0
	})
	p.write(25, 35)
	p.tickUntil("the upload", func(l *plog.Log) bool { return plog.Tiered(l).Mark().End == 35 })
	p.local().Tick(time.Now().UnixMilli())
	if copies, _ := p.local().FindID([]byte("a")); p.local().Offsets().Start != 24 || len(copies) != 1 {
		t.Errorf("a remembered id has left the disk: %+v", p.local().Offsets())
	}
}

func TestTieredOutageLosesNothing(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, fs := startTiered(t, b)
	p.stop()
	b.down.Store(true)
	p = tieredAt(startNodeOn(t, fs, tiersTo(t, b)).node)
	p.write(20, 30)
	for range 3 {
		p.local().Tick(time.Now().UnixMilli())
	}
	if old, recent := p.fetchAt(0), p.fetchAt(20); old.ErrorCode != kerr.KafkaStorageError.Code || recent.ErrorCode != 0 {
		t.Errorf("during an outage: codes %d and %d", old.ErrorCode, recent.ErrorCode)
	}
	if got := p.listed(rawclient.Time); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("a time in the bucket: %+v", got)
	}
	p.deleteBelow(3)
	p.wantListed(map[int64]int64{-2: 3, -4: 20, rawclient.Time + 25: 25})
	b.down.Store(false)
	p.awaitMoved(30)
	eventually(t, "a read", func() bool { return p.fetchAt(3).ErrorCode == 0 })
	p.wantRecords(3, 30)
}

func TestTieredDownloadDelaysNoOtherPartition(t *testing.T) {
	t.Parallel()
	b, release := newBucket(), make(chan struct{})
	p, _ := startTiered(t, b)
	p.topic("plain", 1, nil)
	call[*kmsg.ProduceResponse](t, p.c, rawclient.Produce(9, "plain", 0, rawclient.Batch(0, -1, -1, -1, 1, 9)))
	b.held.Store(&release)
	both := rawclient.Fetch(12, "t", 0, 0)
	both.Topics = append(both.Topics, rawclient.Fetch(12, "plain", 0, 0).Topics...)
	got := call[*kmsg.FetchResponse](t, p.c, both).Topics
	if cold := got[0].Partitions[0]; cold.ErrorCode != 0 || len(cold.RecordBatches) > 0 || cold.HighWatermark != 20 ||
		len(got[1].Partitions[0].RecordBatches) == 0 {
		t.Errorf("during a download: %+v", got)
	}
	close(release)
	p.wantRecords(0, 20)
}

func TestTieringOffAndOn(t *testing.T) {
	t.Parallel()
	p, _ := startTiered(t, nil)
	for _, bad := range [][]string{{"remote.storage.enable", "false"}, {"cleanup.policy", "compact,delete"},
		{"retention.ms", "5", "local.retention.ms", "6"}, {"retention.bytes", "5", "local.retention.bytes", "-1"},
		{"remote.log.copy.disable", "true"}} {
		err := storetest.Alter(p.store, p.store.Catalog().ByName["t"].ID, tieredTopic(bad...))
		if !errors.As(err, new(*store.InvalidConfigError)) {
			t.Fatalf("%v: %v", bad, err)
		}
	}
	p.alter("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
	p.write(20, 30)
	eventually(t, "the tier to be given up", func() bool { return p.listed(-2).Offset == 20 })
	p.wantListed(map[int64]int64{-5: -1, -6: -1})
	p.deleteBelow(25)
	p.alter()
	p.awaitMoved(30)
	p.wantRecords(25, 30)
	p.alter("retention.bytes", "0")
	eventually(t, "retention", func() bool { return p.listed(-2).Offset == 30 })
	p.alter()
	p.write(30, 35)
	p.awaitMoved(35)
	p.wantRecords(30, 35)
}

func TestTieredRetentionIsLogged(t *testing.T) {
	t.Parallel()
	var lines logLines
	n := startNode(t, tiersTo(t, nil), func(c *Config) { c.Log = lines.logger() })
	n.topic("t", 1, tieredTopic())
	p := tieredAt(n.node)
	p.write(0, 20)
	p.awaitMoved(20)
	p.alter("retention.bytes", "0")
	eventually(t, "the line", func() bool {
		all := lines.with("msg", "records deleted by retention")
		return len(all) > 0 && all[0]["first_offset"] == 0.0 && all[len(all)-1]["last_offset"] == 19.0
	})
}

func TestTieredDirectoryNeedsTiering(t *testing.T) {
	t.Parallel()
	p, fs := startTiered(t, nil)
	p.stop()
	if names, err := store.Features(fs, "/data"); !slices.Contains(names, feature.Tiering) {
		t.Errorf("features %v, %v", names, err)
	}
	c := Defaults()
	c.Listeners, c.Admin, c.Log, c.Store.FS, c.Store.Dir = nil, "", p.log, fs, "/data"
	if _, err := Open(t.Context(), c); err == nil || !strings.Contains(err.Error(), "remote.log.storage.system.enable") {
		t.Errorf("a start without tiering: %v", err)
	}
	if _, err := startNode(t).node.dial().CreateTopic("t", 1, tieredTopic()); err == nil {
		t.Error("a node without tiering accepts a tiered topic")
	}
}

// A repair leaves a partition whose files and marks were lost empty, at offset 0.
func TestTieredLogRestartsAtTierEnd(t *testing.T) {
	t.Parallel()
	p, fs := startTiered(t, nil)
	id := p.store.Catalog().ByName["t"].ID
	p.stop()
	if err := errors.Join(vfs.RemoveAll(fs, "/data/t-0"), fs.MkdirAll("/data/t-0", 0o755),
		store.WritePartitionID(fs, "/data/t-0", id), fs.Remove("/data/"+store.StartFile),
		fs.Remove("/data/"+store.RecoveryFile), fs.Remove("/data/"+store.MarkFile)); err != nil {
		t.Fatal(err)
	}
	for end := int64(25); end <= 30; end += 5 {
		p = tieredAt(startNodeOn(t, fs, tiersTo(t, nil)).node)
		retry := rawclient.Produce(9, "t", 0, rawclient.Batch(0, 7, 0, 0, 1, 9))
		if got := call[*kmsg.ProduceResponse](t, p.c, retry).Topics[0].Partitions[0]; got.ErrorCode == 0 {
			t.Fatal("what may be a retry of a record in the bucket was stored")
		}
		p.write(end-5, end)
		p.awaitMoved(end)
		p.wantRecords(0, end)
		p.stop()
	}
}

func TestTieredFailoverAndSeed(t *testing.T) {
	inBubble(t, testTieredFailoverAndSeed)
}

func testTieredFailoverAndSeed(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	c.createWith("t", 1, tieredTopic(), 1, 2)
	p := tieredAt(c.node(1))
	p.write(0, 20)
	p.awaitMoved(20)
	p.deleteBelow(5)
	c.beginMove(1, 2, 3)
	c.awaitReplicas(1, 2, 3)
	follower := tieredAt(c.node(3))
	ask := func(offset int64) kmsg.FetchResponseTopicPartition {
		req := rawclient.Fetch(12, "t", 0, offset)
		req.ReplicaID = -2
		return call[*kmsg.FetchResponse](t, follower.c, req).Topics[0].Partitions[0]
	}
	eventually(t, "a read at the follower", func() bool { got := ask(20); return got.LogStartOffset == 5 })
	if got := ask(5); got.ErrorCode != kerr.NotLeaderForPartition.Code || follower.local().Size() > 0 {
		t.Errorf("the new replica has %d bytes and responds %+v", follower.local().Size(), got)
	}
	c.leadWith(3)
	follower.write(20, 30)
	follower.awaitMoved(30)
	follower.wantRecords(5, 30)
}

func TestTieredUncleanLeaderRestartsAtTierEnd(t *testing.T) {
	inBubble(t, testTieredUncleanLeaderRestartsAtTierEnd)
}

func testTieredUncleanLeaderRestartsAtTierEnd(t *testing.T) {
	c := startTrio(t, tiersTo(t, newBucket()))
	set := tieredTopic("min.insync.replicas", "1", "unclean.leader.election.enable", "true")
	c.createWith("t", 1, set, 1, 2)
	p := tieredAt(c.node(1))
	p.write(0, 2)
	c.stop(2)
	p.write(2, 20)
	p.awaitMoved(20)
	c.stop(1)
	c.start(2)
	p = tieredAt(c.node(2))
	eventually(t, "the unclean leader", func() bool { return p.core.Leads(p.store.Catalog().ByName["t"], 0) })
	p.write(20, 30)
	p.awaitMoved(30)
	p.wantRecords(0, 30)
	p.wantRestarts(1)
	c.start(1)
	c.awaitISR("t", 2)
}

// Kafka's switch was accepted without effect, so a cluster may have it and no bucket.
func TestTieringWithoutBucketStaysIdle(t *testing.T) {
	inBubble(t, testTieringWithoutBucketStaysIdle)
}

func testTieringWithoutBucketStaysIdle(t *testing.T) {
	c := startTrio(t, tiersTo(t, nil))
	got := createOn(c.node(1), kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "remote.storage.enable", Value: new("true")}}})
	if got.ErrorCode != kerr.InvalidConfig.Code || !strings.Contains(*got.ErrorMessage, "sekali.tier.url") {
		t.Errorf("a tiered topic without a bucket: %+v", got)
	}
}

func TestTieredKeyThatWentBackSkipsNothing(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, _ := startTiered(t, b)
	b.down.Store(true)
	name := tierformat.ID{Topic: p.store.Catalog().ByName["t"].ID}.Key()
	back := []meta.Op{{Key: name, Value: tierformat.Key{}.EmptyAt(0).Encode()}}
	if _, err := (store.TierMeta{MetadataStore: p.meta, Store: p.store}).Txn(t.Context(), nil, back); err != nil {
		t.Fatal(err)
	}
	p.wantListed(map[int64]int64{-2: 0})
	if got := p.fetchAt(0); got.ErrorCode != kerr.KafkaStorageError.Code {
		t.Errorf("with a key from before the first upload: %+v", got)
	}
	b.down.Store(false)
	eventually(t, "the uploads to be found", func() bool { return p.fetchAt(0).ErrorCode == 0 })
	p.wantRecords(0, 20)
}

func TestTieredFullDiskEmptiesAfterOutage(t *testing.T) {
	t.Parallel()
	b := newBucket()
	p, fs := startTiered(t, b)
	b.down.Store(true)
	p.write(20, 60)
	fs.SetCapacity(fs.Used())
	b.down.Store(false)
	p.awaitMoved(60)
	p.wantRecords(0, 60)
}

// Fetch 11 is of the clients that must not get batches without records.
func TestTieredEmptyBatchesAreHiddenFromOldClients(t *testing.T) {
	t.Parallel()
	p, _ := startTiered(t, nil)
	p.putEmpty("t", 40)
	end := p.local().Offsets().End
	p.awaitMoved(end)
	p.alter("local.retention.bytes", "-2")
	fetch := func() kmsg.FetchResponseTopicPartition {
		return call[*kmsg.FetchResponse](t, p.c, rawclient.Fetch(11, "t", 0, 20)).Topics[0].Partitions[0]
	}
	if got := fetch(); got.ErrorCode != 0 || len(got.RecordBatches) > 0 || got.HighWatermark != 20 {
		t.Errorf("before nothing but empty batches: %+v", got)
	}
	p.write(end, end+1)
	if got := fetch(); len(got.RecordBatches) == 0 || batch.View(got.RecordBatches).BaseOffset() != end {
		t.Errorf("before empty batches and a local record: %+v", got)
	}
}
