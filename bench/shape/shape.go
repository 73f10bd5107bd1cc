// Package shape runs load as applications shape it against local brokers: clients that each send a few records to
// random partitions and wait for the acknowledgement, or for the commit.
package shape

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"sekali/internal/loadgen"
	"sekali/internal/localcluster"
)

// LeadIn is how long the clients of a run work before it is measured.
const LeadIn = 300 * time.Millisecond

// ValueBytes is the size of every value.
const ValueBytes = 1024

// Shape is a load of idempotent producers without linger or compression.
type Shape struct {
	Clients    int
	Records    int64 // of one write or transaction; 0: a client does not wait, and fills large batches
	Partitions int32
	Txn        bool
	TV1        bool  // the clients use transaction protocol 1
	Total      int64 // records after which a run ends early; such a run has no lead-in
}

// Over is the shape with so many partitions.
func (s Shape) Over(partitions int32) Shape {
	s.Partitions = partitions
	return s
}

// Run measures the load for d, in a topic that exists. The result has the CPU time and memory of a single node.
func (s Shape) Run(
	ctx context.Context, c *localcluster.Cluster, topic string, d time.Duration,
) (*loadgen.Result, error) {
	return s.RunWith(ctx, c, topic, d, kgo.SeedBrokers(c.Addrs()...))
}

// RunWith is Run for clients that connect with these options.
func (s Shape) RunWith(
	ctx context.Context, c *localcluster.Cluster, topic string, d time.Duration, connect ...kgo.Opt,
) (*loadgen.Result, error) {
	o := loadgen.Options{
		Topic: topic, Duration: d, Records: s.Total, Spread: s.Partitions, Size: ValueBytes, Clients: s.Clients,
		Compression: kgo.NoCompression(), Timeout: time.Minute,
		NewClient: func(opts ...kgo.Opt) (*kgo.Client, error) {
			if s.TV1 {
				opts = append(opts, kgo.MaxVersions(kversion.V3_9_0()))
			}
			return kgo.NewClient(append(opts, connect...)...)
		},
	}
	if s.Total == 0 {
		o.WarmUp = LeadIn
	}
	if len(c.Nodes) == 1 {
		o.ServerPID = c.Nodes[0].PID()
	}
	var load loadgen.Load = loadgen.Produce{Each: s.Records, Producer: []kgo.Opt{kgo.ProducerLinger(0)}}
	if s.Txn {
		load = loadgen.Txn{Each: s.Records}
	}
	r, err := loadgen.Run(ctx, load, o)
	return r, cmp.Or(err, ctx.Err())
}
