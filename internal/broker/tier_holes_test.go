package broker

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"sekali/internal/testkit/rawclient"
)

// Each client reads from the bucket until it gets nothing more. Dropped duplicates leave holes at 2, 3, 5 and 6.
func TestHolesInTheBucketReachNoConsumerAsRecords(t *testing.T) {
	t.Parallel()
	n, set := startNode(t, tiersTo(t, newBucket())), tieredTopic()
	maps.Copy(set, dedupFor(100))
	n.topic("t", 1, set)
	p, python := tieredAt(n.node), n.node.dial()
	python.ID = "kafka-python-2.0.2"
	storedAt(t, sendIDs(t, p.c, 0, 0, 0, "a", "b"), 0)
	storedAt(t, sendIDs(t, p.c, 0, 1, 0, "a", "b"), 0)
	storedAt(t, sendIDs(t, p.c, 0, 2, 0, "c"), 4)
	storedAt(t, sendIDs(t, p.c, 0, 3, 0, "a", "b"), 0)
	p.alter() // records stay on the disk while they are in a window
	p.awaitMoved(7)
	p.alter("sekali.dedup.window.ms", "1h", "sekali.dedup.max.ids", "100")
	for _, x := range []struct {
		name    string
		c       *rawclient.Client
		version int16
		want    string // the number of records at the base offset of each batch, and the last high watermark
	}{
		{"kafka-go", p.c, 10, "2@0 1@4 end@5"},
		{"kafka-python 2.0", python, 4, "2@0 1@4 end@5"},
		{"kafka-python 2.2", n.dialSoftware("kafka-python"), 10, "2@0 1@4 marker@6 end@7"},
		{"librdkafka", n.dialSoftware("librdkafka"), 12, "2@0 1@4 marker@6 end@7"},
		{"Java", n.dialSoftware("apache-kafka-java"), 12, "2@0 0@2 1@4 0@5 end@7"},
	} {
		for isolation := range int8(2) {
			if got := readToEnd(t, x.c, x.version, isolation, n.Epoch()); got != x.want {
				t.Errorf("%s, isolation %d: %s, want %s", x.name, isolation, got, x.want)
			}
		}
	}
}

// readToEnd describes the batches of t-0, which must all have the given leader epoch.
func readToEnd(t *testing.T, c *rawclient.Client, version int16, isolation int8, epoch int32) string {
	var got strings.Builder
	for next := int64(0); ; {
		read := rawclient.Fetch(version, "t", 0, next)
		read.IsolationLevel = isolation
		p := fetched(t, c, read)
		if len(p.RecordBatches) == 0 {
			return fmt.Sprintf("%send@%d", &got, p.HighWatermark)
		}
		for _, v := range batches(t, p.RecordBatches) {
			if v.BaseOffset() < next || v.LeaderEpoch() != epoch {
				t.Fatalf("after %q comes offset %d with epoch %d", &got, v.BaseOffset(), v.LeaderEpoch())
			}
			if next = v.LastOffset() + 1; v.Attrs().Control() {
				fmt.Fprintf(&got, "marker@%d ", v.BaseOffset())
			} else {
				fmt.Fprintf(&got, "%d@%d ", v.Count(), v.BaseOffset())
			}
		}
	}
}
