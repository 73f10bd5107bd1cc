//go:build linux

package bench

import (
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/testkit/rawclient"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BenchmarkFirstWrite times one Produce with acks=all to 2,000 partitions, the first that each gets from this process,
// against the same request again: on a new topic, and after a restart. The target for "first-of-next" is 2 at most.
func BenchmarkFirstWrite(b *testing.B) {
	const partitions = 2000
	for _, when := range []string{"created", "restarted"} {
		b.Run(when, func(b *testing.B) {
			var first, next, ratio []float64
			var d *daemon
			for b.Loop() {
				if d == nil || when == "created" {
					d = startDaemon(b)
					d.topic("bench", partitions)
				}
				if when == "restarted" {
					d.dial().produceToAll(partitions)
					must(b, d.Stop())
					d.start()
				}
				c := d.dial()
				one, two := c.produceToAll(partitions), c.produceToAll(partitions)
				first, next = append(first, one.Seconds()*1e3), append(next, two.Seconds()*1e3)
				ratio = append(ratio, float64(one)/float64(two))
			}
			b.ReportMetric(median(first), "first-ms")
			b.ReportMetric(median(next), "next-ms")
			spread(b, ratio, "first-of-next")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// produceToAll sends one record to each partition of the topic "bench" in one request and returns how long that took.
func (c *client) produceToAll(partitions int32) time.Duration {
	builder := batch.Builder{BaseTime: time.Now().UnixMilli()}
	builder.Add(batch.Record{Value: make([]byte, 100)})
	request := rawclient.Produce(9, "bench", 0, builder.Done(0, -1, -1, -1))
	topic := &request.Topics[0]
	for n := int32(1); n < partitions; n++ {
		p := topic.Partitions[0]
		p.Partition = n
		topic.Partitions = append(topic.Partitions, p)
	}
	var response *kmsg.ProduceResponse
	took := timed(func() { response = call[*kmsg.ProduceResponse](c, request) })
	for _, p := range response.Topics[0].Partitions {
		if p.ErrorCode != 0 {
			c.b.Fatalf("Produce to partition %d: code %d", p.Partition, p.ErrorCode)
		}
	}
	return took
}
