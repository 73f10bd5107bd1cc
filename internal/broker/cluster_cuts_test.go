package broker

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"sekali/internal/engine"
	"sekali/internal/testkit/slow"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestClientWritesThroughEveryOneWayCut: each node leads a partition, so every cut parts a leader from a follower.
func TestClientWritesThroughEveryOneWayCut(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for _, cut := range [][2]int32{{1, 2}, {2, 1}, {1, 3}, {3, 1}, {2, 3}, {3, 2}} {
		runInBubble(t, fmt.Sprint(cut), func(t *testing.T) {
			const partitions = 3
			c := startTrio(t, nil)
			c.create("t", partitions)
			client := c.client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerLinger(0), kgo.ConsumeTopics("t"))
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			var read [partitions]int64
			for offset, before := range []func(){func() {}, func() { c.net.Cut(cut[0], cut[1]) }, c.heal} {
				before()
				for p := range int32(partitions) {
					r, err := client.ProduceSync(ctx, &kgo.Record{Partition: p, Value: []byte(strconv.Itoa(offset))}).First()
					if err != nil || r.Offset != int64(offset) {
						t.Fatalf("partition %d: offset %d, want %d: %v", p, r.Offset, offset, err)
					}
				}
				// No further write is needed for a waiting consumer to get these.
				for next := int64(offset + 1); read != [partitions]int64{next, next, next}; {
					got := client.PollFetches(ctx)
					if err := got.Err(); err != nil {
						t.Fatal(err)
					}
					got.EachRecord(func(r *kgo.Record) {
						if want := read[r.Partition]; r.Offset != want || string(r.Value) != fmt.Sprint(want) {
							t.Fatalf("partition %d has %s at offset %d, want %d", r.Partition, r.Value, r.Offset, want)
						}
						read[r.Partition]++
					})
				}
			}
			c.awaitISR("t", 3)
		})
	}
}

func TestGroupCommitsWithoutTheMetadataStore(t *testing.T) {
	inBubble(t, testGroupCommitsWithoutTheMetadataStore)
}

func testGroupCommitsWithoutTheMetadataStore(t *testing.T) {
	c := startTrio(t, func(c *Config) {
		c.Cluster.Timers.MetaSilence, c.Cluster.Stall = 600*time.Millisecond, time.Minute
	})
	c.create("t1", 1)
	n := c.coordinator("g")
	c.awaitISR(engine.OffsetsTopic, 3)
	mustCommitOn(n, "g", 1)
	for id := int32(1); id <= 3; id++ {
		c.gate(id).shut()
	}
	eventually(t, "a view that is not confirmed", func() bool { return !n.core.Agent().Current() })
	if found := findGroup(t, c.node(n.nodeID%3+1).dial(), "g"); found.ErrorCode != 0 || found.NodeID != n.nodeID {
		t.Fatalf("%+v, want node %d", found, n.nodeID)
	}
	mustCommitOn(n, "g", 2)
	wantOffsetOn(n, "g", 2)
	c.heal()
	c.kill(n.nodeID)
	wantOffsetOn(c.coordinator("g"), "g", 2)
}
