package broker

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/mirror/target"
	"sekali/internal/testkit/rawclient"
)

// onBoth runs a test with the topic t1 on a single node, and with its only replica on the node of a cluster that
// coordinates the group g.
func onBoth(t *testing.T, change func(*Config), test func(*testing.T, *node)) {
	t.Run("single", func(t *testing.T) {
		n, _ := grouped(t, change)
		n.topic("t1", 1, nil)
		test(t, n)
	})
	runInBubble(t, "cluster", func(t *testing.T) {
		c := startTrio(t, change)
		n := c.coordinator("g")
		c.create("t1", 1, n.nodeID)
		test(t, n)
	})
}

func (n *node) dialSoftware(name string) *rawclient.Client {
	c := n.dial()
	call[*kmsg.ApiVersionsResponse](n.t, c,
		&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: name, ClientSoftwareVersion: "1"})
	return c
}

func TestAnAcknowledgedRecordIsThereForOtherConnections(t *testing.T) {
	onBoth(t, nil, func(t *testing.T, n *node) {
		writer, other := n.dial(), n.dial()
		write := rawclient.Produce(9, "t1", 0, rawclient.Batch(0, -1, -1, -1, 1, 10))
		write.Acks = acksLeader
		trim := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t1", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}}
		for i := range int64(50) {
			storedAt(t, produced(t, writer, write), i)
			if got := call[*kmsg.DeleteRecordsResponse](t, other, trim).Topics[0].Partitions[0]; got.LowWatermark != i+1 {
				t.Fatalf("deleting everything after offset %d: %+v", i, got)
			}
		}
	})
}

func TestAReaderOfTheOffsetsTopicSkipsToItsStart(t *testing.T) {
	onBoth(t, func(c *Config) { c.OffsetsPartitions, c.Groups.RewriteEvery = 1, 10 }, func(t *testing.T, n *node) {
		mustCommitOn(n, "quiet", 7)
		for i := range int64(15) {
			mustCommitOn(n, "g", i)
		}
		log := n.store.Catalog().ByName[engine.OffsetsTopic].Partitions[0]
		eventually(t, "a raised log start", func() bool { return log.Offsets().Start > 1 })
		read := rawclient.Fetch(12, engine.OffsetsTopic, 0, 1)
		read.Topics[0].Partitions[0].LastFetchedEpoch = log.Epoch()
		if got := fetched(t, n.dial(), read); got.ErrorCode != 0 || !bytes.Contains(got.RecordBatches, []byte("quiet")) {
			t.Errorf("a monitor gets %+v", got)
		}
		wantError(t, "a mirror", fetched(t, n.dialSoftware("sekali"), read).ErrorCode, kerr.OffsetOutOfRange)
	})
}

func TestKnownClientsGetAMarkerForDuplicatesAtTheEnd(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, dedupFor(100))
	c := n.dial()
	for pid := range int64(2) {
		storedAt(t, sendIDs(t, c, 0, pid, 0, "a", "b", "c"), 0)
	}
	for _, version := range []int16{11, 12} {
		for software, want := range map[string]bool{"librdkafka": true, "kafka-python": true, "sarama": false,
			"apache-kafka-java": version == 11} {
			p := fetched(t, n.dialSoftware(software), rawclient.Fetch(version, "t", 0, 3))
			marked := slices.Equal(baseOffsets(t, p), []int64{5}) && batches(t, p.RecordBatches)[0].Attrs().Control()
			if marked != want || marked && p.HighWatermark != 6 {
				t.Errorf("%s, version %d: %+v", software, version, p)
			}
		}
	}
	aiokafka := n.dial()
	aiokafka.ID = "aiokafka-0.12.0"
	if p := fetched(t, aiokafka, rawclient.Fetch(11, "t", 0, 3)); !slices.Equal(baseOffsets(t, p), []int64{5}) ||
		!batches(t, p.RecordBatches)[0].Attrs().Control() {
		t.Errorf("aiokafka: %+v", p)
	}
	inSession := rawclient.Fetch(10, "t", 0, 3)
	inSession.SessionEpoch = 0
	inSession.SessionID = call[*kmsg.FetchResponse](t, c, inSession).SessionID
	inSession.Topics, inSession.SessionEpoch = nil, 1
	if p := fetched(t, c, inSession); !slices.Equal(baseOffsets(t, p), []int64{5}) {
		t.Errorf("an old client with a session: %+v", p)
	}
	storedAt(t, sendIDs(t, c, 0, 2, 0, "d"), 6)
	for _, limit := range []int32{0, 1 << 20} {
		read := rawclient.Fetch(12, "t", 0, 3)
		read.Topics[0].Partitions[0].PartitionMaxBytes = limit
		read.Topics[0].Partitions = slices.Repeat(read.Topics[0].Partitions, 2) // the second has no right to a batch
		for _, p := range call[*kmsg.FetchResponse](t, n.dialSoftware("librdkafka"), read).Topics[0].Partitions {
			if got := batches(t, p.RecordBatches); len(got) > 0 && got[0].Attrs().Control() {
				t.Errorf("with a limit of %d bytes, a marker hides a record", limit)
			}
		}
	}
}

func TestLibrdkafkaGetsAMarkerBehindABatchThatEndsInDuplicates(t *testing.T) {
	n := start(t, nil)
	n.topic("t", 1, dedupFor(100))
	c := n.dialSoftware("librdkafka")
	wantBatches := func(bytesMax int32, want ...int64) {
		t.Helper()
		read := rawclient.Fetch(12, "t", 0, 0)
		read.Topics[0].Partitions[0].PartitionMaxBytes = bytesMax
		if got := baseOffsets(t, fetched(t, c, read)); !slices.Equal(got, want) {
			t.Errorf("batches at %v, want %v", got, want)
		}
	}
	storedAt(t, sendIDs(t, c, 0, 0, 0, "a", "b"), 0)
	storedAt(t, sendIDs(t, c, 0, 1, 0, "c", "a", "b"), 2)
	wantBatches(1<<20, 0, 2, 4)
	wantBatches(1, 0) // a marker would hide the second batch
	storedAt(t, sendIDs(t, c, 0, 2, 0, "a", "d"), 5)
	wantBatches(1<<20, 0, 2, 5)
}

func TestASealReachesOnlyClientsThatSkipMarkers(t *testing.T) {
	n := start(t, nil)
	unknown, python := n.dial(), n.dial()
	python.ID = "kafka-python-2.0.2"
	if code := createMirrored(t, unknown, "t"); code != 0 {
		t.Fatal(code)
	}
	var log []byte // a record, a seal, a record and a seal
	for _, offset := range []int64{0, 2} {
		v := idBatch(0, 7, 0, 0, "a")
		v.Stamp(offset, 0)
		log = target.AppendSeal(append(log, v...), offset+1, 1)
	}
	write := rawclient.Produce(12, "t", 0, log)
	fronttag.Mirrored{Owner: "dr/1"}.Attach(&write.Topics[0].Partitions[0].UnknownTags)
	storedAt(t, produced(t, unknown, write), 0)
	for _, x := range []struct {
		name       string
		c          *rawclient.Client
		version    int16
		session    int32
		from, high int64
		want       []int64
		seals      int
	}{
		{"kafka-go", unknown, 10, -1, 0, 4, []int64{0, 2}, 0},
		{"kafka-go at a seal", unknown, 10, -1, 1, 4, []int64{2}, 0},
		{"kafka-go at the last seal", unknown, 10, -1, 3, 3, nil, 0},
		{"kafka-python 2.0", python, 4, -1, 0, 4, []int64{0, 2}, 0},
		{"kafka-python 2.0 at the last seal", python, 4, -1, 3, 4, []int64{2, 3}, 0},
		{"kafka-python 2.2", n.dialSoftware("kafka-python"), 10, -1, 3, 4, []int64{3}, 1},
		{"Java 2.2", unknown, 10, 0, 3, 4, []int64{3}, 1},
		{"kafkajs", unknown, 11, -1, 3, 4, []int64{3}, 1},
		{"a mirror", unknown, 12, -1, 0, 4, []int64{0, 1, 2, 3}, 2},
	} {
		read := rawclient.Fetch(x.version, "t", 0, x.from)
		read.SessionEpoch = x.session
		p, seals := fetched(t, x.c, read), 0
		for _, v := range batches(t, p.RecordBatches) {
			if v.Attrs().Control() {
				seals++
			}
		}
		if got := baseOffsets(t, p); !slices.Equal(got, x.want) || seals != x.seals || p.HighWatermark != x.high {
			t.Errorf("%s: batches at %v with %d seals, high watermark %d", x.name, got, seals, p.HighWatermark)
		}
	}
}
