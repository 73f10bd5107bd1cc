package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/base/proc"
	"sekali/internal/cli/consume"
	"sekali/internal/loadgen"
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
	Size        int           `name:"size" type:"size" default:"1024" help:"Size of a value: 100, 1KiB."`
	Clients     int           `name:"clients" default:"1" help:"Clients at the same time, each on its own connections."`
	Compression string        `name:"compression" short:"z" enum:"${codecs}" default:"none" help:"${produce_compression}"`
	ServerPID   int           `name:"server-pid" placeholder:"PID" help:"${bench_server}"`
	JSON        bool          `name:"json" help:"One JSON object instead of tables."`
}

// benchShape are the flags that produce and txn share.
type benchShape struct {
	Spread bool          `name:"spread" help:"Send each record to a partition drawn at random, as keys would."`
	WarmUp time.Duration `name:"warm-up" help:"Run the load for so long before the measurement begins."`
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

// codecs are those of batches by Kafka's names.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// ackOpts are the options of a producer for a value of --acks. Only all lets the broker recognise a retry.
func ackOpts(acks string) []kgo.Opt {
	switch acks {
	case "1":
		return []kgo.Opt{kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()}
	case "0":
		return []kgo.Opt{kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()}
	}
	return nil
}

// benchSizeMax is more bytes than a broker takes in one request, unless it is told otherwise.
const benchSizeMax = 100 << 20

// benchEachMax bounds the records that a client holds in memory for one write.
const benchEachMax = 1_000_000

// Each client needs a local port, and about benchClientBytes for its histogram and buffers.
const (
	benchClientsMax  = 65535
	benchClientBytes = 1 << 20
)

// check refuses numbers that cannot be meant.
func (f *benchFlags) check(rate float64) error {
	switch {
	case f.Records < 0 || f.Duration < 0 || rate < 0 || math.IsNaN(rate):
		return errors.New("--records, --duration and --rate are not negative")
	case f.Size < 1 || f.Clients < 1 || f.Partitions < 1:
		return errors.New("--size, --clients and --partitions are at least 1")
	case f.Size > benchSizeMax:
		return fmt.Errorf("--size is at most %d", benchSizeMax)
	case f.Clients > benchClientsMax:
		return fmt.Errorf("--clients is at most %d", benchClientsMax)
	}
	if memory := proc.Memory(); memory > 0 && int64(f.Clients) > memory/benchClientBytes {
		return fmt.Errorf("--clients is at most %d under this process's memory limit of %d MiB",
			memory/benchClientBytes, memory>>20)
	}
	return nil
}

// offsets are the first ones of the topic's partitions and those behind the last committed record.
func (f *benchFlags) offsets(ctx context.Context, cl *kgo.Client) (starts, ends map[int32]int64, err error) {
	first, last, err := (&consume.Config{Topics: []string{f.Topic}, Timeout: f.Timeout}).Bounds(ctx, cl)
	starts, ends = map[int32]int64{}, map[int32]int64{}
	for p := range first {
		starts[p.Number], ends[p.Number] = first[p], last[p]
	}
	return starts, ends, err
}

// withTopic runs fn once the broker is reached, with the topic that is named or with one that is there for fn alone.
func (f *benchFlags) withTopic(fn func(ctx context.Context, made bool) error) error {
	ctx, stop := interruptible()
	defer stop()
	first := make(loadgen.FirstConn, 1)
	cl, err := f.client(kgo.WithHooks(first))
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := f.ping(ctx, cl); err != nil {
		return err
	}
	if f.ServerPID == 0 {
		f.ServerPID = loadgen.LocalDaemon(<-first)
	}
	if f.Topic != "" {
		return fn(ctx, false)
	}
	adm := kadm.NewClient(cl)
	f.Topic = loadgen.Name()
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

// writing measures a load that writes, and prints what came of it.
func (f *benchFlags) writing(io streams, rate float64, shape benchShape, load loadgen.Load) error {
	if err := f.check(rate); err != nil {
		return err
	}
	if shape.WarmUp < 0 {
		return fmt.Errorf("--warm-up %v: at least 0s", shape.WarmUp)
	}
	return f.withTopic(func(ctx context.Context, _ bool) error { return f.measure(ctx, io, shape, load) })
}

// partitionCount is that of the topic, which --partitions does not give if the topic was named.
func (f *benchFlags) partitionCount(ctx context.Context) (int32, error) {
	cl, err := f.client()
	if err != nil {
		return 0, err
	}
	defer cl.Close()
	starts, _, err := f.offsets(ctx, cl)
	return int32(len(starts)), err
}

// measure runs a load against the topic and prints the result.
func (f *benchFlags) measure(ctx context.Context, io streams, shape benchShape, load loadgen.Load) (err error) {
	var spread int32
	if shape.Spread {
		if spread, err = f.partitionCount(ctx); err != nil {
			return err
		}
	}
	r, err := loadgen.Run(ctx, load, loadgen.Options{
		Spread: spread, WarmUp: shape.WarmUp,
		NewClient: f.client, Offsets: f.offsets, Topic: f.Topic, Records: f.Records, Duration: f.Duration, Size: f.Size,
		Clients: f.Clients, Compression: codecs[f.Compression], Timeout: f.Timeout, ServerPID: f.ServerPID,
		Progress: func(what string, total int64) (func(int64), func()) {
			bar := newMeter(io.err, what)
			bar.begin(total)
			return bar.add, bar.end
		},
	})
	if err != nil {
		return err
	}
	return printBench(io, r, f.JSON)
}

// benchProduceCmd measures writing.
type benchProduceCmd struct {
	benchFlags
	benchWrites
	benchShape
	Each int64 `name:"records-per-write" help:"Each client sends so many records, then waits for them. 0: no waiting."`
}

// Run writes until the end asked for.
func (c *benchProduceCmd) Run(io streams) error {
	if c.Each < 0 || c.Each > benchEachMax {
		return fmt.Errorf("--records-per-write %d: from 0 to %d", c.Each, benchEachMax)
	}
	return c.writing(io, c.Rate, c.benchShape, loadgen.Produce{Rate: c.Rate, Each: c.Each, Producer: c.options()})
}

// benchTxnCmd measures transactions.
type benchTxnCmd struct {
	benchFlags
	benchShape
	Rate float64 `name:"rate" help:"${bench_txn_rate}"`
	Each int64   `name:"records-per-transaction" default:"1" help:"Records written in each transaction."`
}

// Run commits until the end asked for.
func (c *benchTxnCmd) Run(io streams) error {
	if c.Each < 1 {
		return fmt.Errorf("--records-per-transaction %d: at least 1", c.Each)
	}
	return c.writing(io, c.Rate, c.benchShape, loadgen.Txn{Rate: c.Rate, Each: c.Each})
}

// benchConsumeCmd measures reading.
type benchConsumeCmd struct {
	benchFlags
}

// Run reads a topic, and fills one before if none is named.
func (c *benchConsumeCmd) Run(io streams) error {
	if err := c.check(0); err != nil {
		return err
	}
	return c.withTopic(func(ctx context.Context, made bool) error {
		return c.measure(ctx, io, benchShape{}, loadgen.Consume{Fill: made})
	})
}

// benchRoundtripCmd measures the way from a writer to a reader.
type benchRoundtripCmd struct {
	benchFlags
	benchWrites
}

// Run sends records around. Without a rate each client waits for a record before it sends the next.
func (c *benchRoundtripCmd) Run(io streams) error {
	return c.writing(io, c.Rate, benchShape{}, loadgen.Roundtrip{Rate: c.Rate, Producer: c.options()})
}

// printBench writes one JSON object, or tables for people.
func printBench(io streams, r *loadgen.Result, asJSON bool) error {
	if asJSON {
		return printJSON(io.out, r)
	}
	number := func(v float64, digits int) string { return strconv.FormatFloat(v, 'f', digits, 64) }
	if err := printTable(io.out, []string{"RECORDS", "SECONDS", "RECORDS/S", "MB/S"}, [][]string{{
		strconv.FormatInt(r.Records, 10), number(r.Seconds, 2), number(r.RecordsPS, 0), number(r.MBPS, 1)}}); err != nil {
		return err
	}
	fmt.Fprintln(io.out)
	head := []string{"LATENCY OF A", "PER SECOND", "P50 MS", "P99 MS", "P99.9 MS", "MAX MS"}
	if err := printTable(io.out, head, [][]string{{r.Of, number(r.TurnsPS, 0), number(r.Latency.P50, 3),
		number(r.Latency.P99, 3), number(r.Latency.P999, 3), number(r.Latency.Max, 3)}}); err != nil {
		return err
	}
	if r.Client.PID == 0 { // this system does not report on processes
		return nil
	}
	fmt.Fprintln(io.out)
	rows := [][]string{}
	add := func(name string, p loadgen.Process) {
		rows = append(rows, []string{name, strconv.Itoa(p.PID), number(p.CPU, 2), number(p.CPUPerGB, 2),
			number(float64(p.Resident)/(1<<20), 0), number(float64(p.Own)/(1<<20), 0)})
	}
	add("client", r.Client)
	if r.Server != nil {
		add("server", *r.Server)
	}
	return printTable(io.out, []string{"PROCESS", "PID", "CPU-S", "CPU-S/GB", "RESIDENT MIB", "WITHOUT FILES"}, rows)
}
