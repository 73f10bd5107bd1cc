package loadgen

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Stream writes at a fixed rate to random partitions, while each client reads all of them from the start. Latency
// runs from when a record was due until it is consumed. It needs Options.Spread and Options.Duration.
type Stream struct {
	Rate float64 // records per second of all clients
}

type streamLoad struct{ roundtripLoad }

func (l Stream) run(ctx context.Context, o *Options) (*Result, error) {
	const backlogSeconds = 5 // by which a consumer may lag before its producer waits
	trip := Roundtrip{Rate: l.Rate, Producer: []kgo.Opt{kgo.ProducerLinger(time.Millisecond), kgo.ConsumeTopics(o.Topic)}}
	limits := benchLimits{of: "record", duration: o.Duration, clients: o.Clients, rate: l.Rate, bytes: int64(o.Size),
		warmUp: o.WarmUp, sleepMin: time.Millisecond}
	return o.measure(ctx, limits, &streamLoad{roundtripLoad{o, trip, 1 + int(backlogSeconds*l.Rate)}})
}

// open sends a record through every partition, after which the fetch session is complete.
func (c *streamLoad) open(ctx context.Context, x *benchClient) error {
	records := make([]*kgo.Record, c.Spread)
	for p := range c.Spread {
		records[p] = x.record()
		records[p].Partition = p
	}
	if err := x.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("produce to %s: %w", c.Topic, err)
	}

	for seen := map[int32]bool{}; len(seen) < len(records); {
		fetches := x.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume %s: %w", c.Topic, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { seen[r.Partition] = true })
	}
	return nil
}
