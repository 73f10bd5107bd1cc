package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// benchCmd groups the loads that measure a broker, which may be any that speaks the Kafka protocol.
type benchCmd struct {
	Produce   benchProduceCmd   `cmd:"" help:"Write records."`
	Consume   benchConsumeCmd   `cmd:"" help:"Read a topic from its start to its end."`
	Txn       benchTxnCmd       `cmd:"" help:"Commit transactions, one after the other in each client."`
	Roundtrip benchRoundtripCmd `cmd:"" help:"Write records and wait until they are read."`
}

// benchFlags are the flags of every load.
type benchFlags struct {
	clientFlags
	Topic       string        `name:"topic" help:"${bench_topic}"`
	Partitions  int32         `name:"partitions" default:"1" help:"Partitions of the topic that is made."`
	Records     int64         `name:"records" short:"n" help:"Stop after so many records."`
	Duration    time.Duration `name:"duration" short:"d" help:"${bench_duration}"`
	Size        int           `name:"size" default:"1024" help:"Bytes of a record's value."`
	Clients     int           `name:"clients" default:"1" help:"Clients at the same time, each on its own connections."`
	Compression string        `name:"compression" short:"z" enum:"${codecs}" default:"none" help:"${produce_compression}"`
	ServerPID   int           `name:"server-pid" placeholder:"PID" help:"${bench_server}"`
	JSON        bool          `name:"json" help:"One JSON object instead of tables."`
}

// benchWrites are the flags of the loads that write without transactions.
type benchWrites struct {
	Rate       float64       `name:"rate" help:"${bench_rate}"`
	Acks       string        `name:"acks" enum:"all,1,0" default:"all" help:"${produce_acks}"`
	Idempotent bool          `name:"idempotent" default:"true" negatable:"" help:"${bench_idempotent}"`
	Linger     time.Duration `name:"linger" default:"0s" help:"How long a batch waits for more records."`
}

func (w *benchWrites) options() []kgo.Opt {
	opts := append(ackOpts(w.Acks), kgo.ProducerLinger(w.Linger))
	if !w.Idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5)) // as with it
	}
	return opts
}

// benchSizeMax is more bytes than a broker takes in one request, unless it is told otherwise.
const benchSizeMax = 100 << 20

// check refuses numbers that cannot be meant.
func (f *benchFlags) check(rate float64) error {
	switch {
	case f.Records < 0 || f.Duration < 0 || rate < 0 || math.IsNaN(rate):
		return errors.New("--records, --duration and --rate are not negative")
	case f.Size < 1 || f.Clients < 1 || f.Partitions < 1:
		return errors.New("--size, --clients and --partitions are at least 1")
	case f.Size > benchSizeMax:
		return fmt.Errorf("--size is at most %d", benchSizeMax)
	}
	return nil
}

// benchName is a new name for a topic or a transactional id.
func benchName() string { return fmt.Sprintf("sekali-bench-%08x", rand.Uint32()) }

// offsets are the first ones of the topic's partitions and those behind the last committed record.
func (f *benchFlags) offsets(ctx context.Context, cl *kgo.Client) (starts, ends map[int32]int64, err error) {
	c := consumeCmd{clientFlags: f.clientFlags, Topic: f.Topic, From: "start", Isolation: "read_committed"}
	return c.bounds(ctx, cl)
}

// withTopic runs fn once the broker is reached, with the topic that is named or with one that is there for fn alone.
func (f *benchFlags) withTopic(fn func(ctx context.Context, made bool) error) error {
	ctx, stop := interruptible()
	defer stop()
	first := make(firstConn, 1)
	cl, err := f.client(kgo.WithHooks(first))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := f.ping(ctx, cl); err != nil {
		return err
	}
	if f.ServerPID == 0 {
		f.ServerPID = localDaemon(<-first)
	}
	if f.Topic != "" {
		return fn(ctx, false)
	}
	adm := kadm.NewClient(cl)
	f.Topic = benchName()
	if _, err := adm.CreateTopic(ctx, f.Partitions, -1, nil, f.Topic); err != nil {
		return fmt.Errorf("make topic %s: %w", f.Topic, err)
	}
	if err = f.known(ctx, cl); err == nil {
		err = fn(ctx, true)
	}
	ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
	defer cancel()
	if _, gone := adm.DeleteTopic(ctx, f.Topic); gone != nil {
		err = errors.Join(err, fmt.Errorf("topic %s may be left behind: %w", f.Topic, gone))
	}
	return err
}

// known waits until the topic is served. Apache Kafka says that it has made one before its broker knows it.
func (f *benchFlags) known(ctx context.Context, cl *kgo.Client) error {
	for until := time.Now().Add(f.Timeout); ; time.Sleep(10 * time.Millisecond) {
		if _, _, err := f.offsets(ctx, cl); err == nil || ctx.Err() != nil || time.Now().After(until) {
			return err
		}
	}
}

// writing measures a load that writes, in turns of so many records, and prints what came of it.
func (f *benchFlags) writing(io streams, of string, turn int64, rate float64, load benchLoad) error {
	if err := f.check(rate); err != nil {
		return err
	}
	limits := benchLimits{of: of, turns: (f.Records + turn - 1) / turn, duration: f.Duration, clients: f.Clients,
		rate: rate, bytes: turn * int64(f.Size)}
	if f.Records == 0 && f.Duration == 0 {
		limits.duration = 10 * time.Second
	}
	return f.withTopic(func(ctx context.Context, _ bool) error {
		r, err := f.measure(ctx, io, limits, load)
		if err != nil {
			return err
		}
		return r.print(io, f.JSON)
	})
}
