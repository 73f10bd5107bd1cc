// Package loadgen runs the loads of `sekali bench` against any broker that speaks the Kafka protocol, and measures
// throughput, latency and CPU time.
package loadgen

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Options are common to all loads. The caller validates the numbers.
type Options struct {
	// NewClient connects to the broker, with opts added to its own options.
	NewClient func(opts ...kgo.Opt) (*kgo.Client, error)
	// Offsets returns the start offsets and the last stable offsets of Topic. Consume and Roundtrip need it.
	Offsets func(ctx context.Context, cl *kgo.Client) (starts, ends map[int32]int64, err error)
	// Progress is called when a phase begins, with its bytes or -1 if they are unknown. It may be nil.
	Progress func(what string, total int64) (add func(int64), end func())

	Topic       string
	Records     int64         // of all clients; 0: no limit
	Duration    time.Duration // 0: no limit; a load that writes runs for 10 s if it has neither limit
	WarmUp      time.Duration // a load that writes runs for so long before the measurement begins
	Spread      int32         // Produce, Txn and Stream send each record to one of so many random partitions; 0: off
	Size        int           // bytes of a value
	Repetitive  bool          // half of each value repeats, so that lz4 and snappy shrink it too
	Clients     int
	Compression kgo.CompressionCodec
	Timeout     time.Duration // how long the broker may stall
	ServerPID   int           // the broker's process on this machine; 0: not measured
}

// Load is one of Produce, Txn, Consume, Roundtrip and Stream.
type Load interface {
	run(ctx context.Context, o *Options) (*Result, error)
}

// Produce writes records.
type Produce struct {
	Rate     float64   // records per second of all clients; 0: no limit
	Each     int64     // each client sends so many records and waits for their acknowledgement; 0: it does not wait
	Producer []kgo.Opt // acks, idempotence, linger
}

// Txn commits transactions, one after the other in each client.
type Txn struct {
	Rate float64 // transactions per second of all clients; 0: no limit
	Each int64   // records per transaction, at least 1
}

// Consume reads the topic from its start to its end.
type Consume struct {
	Fill bool // first write Options.Records records, or 1 GiB
}

// Roundtrip writes records and waits until it has read them.
type Roundtrip struct {
	Rate     float64   // records per second of all clients; 0: each client waits for a record before it sends the next
	Producer []kgo.Opt // acks, idempotence, linger
}

// Run measures a load. Cancelling ctx ends it early with the result so far.
func Run(ctx context.Context, load Load, o Options) (*Result, error) {
	if o.Progress == nil {
		o.Progress = func(string, int64) (func(int64), func()) { return func(int64) {}, func() {} }
	}
	return load.run(ctx, &o)
}

// Name is a new name for a topic or a transactional id.
func Name() string { return fmt.Sprintf("sekali-bench-%08x", rand.Uint32()) }

// writing measures a load that writes, in turns of so many records.
func (f *Options) writing(ctx context.Context, of string, turn int64, rate float64, load benchLoad) (*Result, error) {
	limits := benchLimits{of: of, turns: (f.Records + turn - 1) / turn, duration: f.Duration, clients: f.Clients,
		rate: rate, bytes: turn * int64(f.Size), warmUp: f.WarmUp}
	if f.Records == 0 && f.Duration == 0 {
		limits.duration = 10 * time.Second
	}
	return f.measure(ctx, limits, load)
}
