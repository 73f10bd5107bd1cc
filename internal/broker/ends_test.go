package broker

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/engine"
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
	t.Run("cluster", func(t *testing.T) {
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
		for software, want := range map[string]bool{"librdkafka": true, "kafka-python": true, "sarama": false} {
			p := fetched(t, n.dialSoftware(software), rawclient.Fetch(version, "t", 0, 3))
			marked := slices.Equal(baseOffsets(t, p), []int64{5}) && batches(t, p.RecordBatches)[0].Attrs().Control()
			if marked != want || marked && p.HighWatermark != 6 {
				t.Errorf("%s, version %d: %+v", software, version, p)
			}
		}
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
