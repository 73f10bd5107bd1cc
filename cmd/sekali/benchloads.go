package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// benchLoad is what each client of a run does.
type benchLoad interface {
	// options are those of its client, beside the shared ones.
	options() []kgo.Opt
	// open does what the first turn would else wait for. What it counts is thrown away.
	open(ctx context.Context, x *benchClient) error
	// work takes turns while there are any, and returns when the last one is done. Each counts from when it was due.
	work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error
}

// oneTurn is a single turn, due now.
func oneTurn(yield func(time.Time) bool) { yield(time.Now()) }

// benchProduceCmd measures writing.
type benchProduceCmd struct {
	benchFlags
	benchWrites
}

// Run writes until the end asked for.
func (c *benchProduceCmd) Run(io streams) error { return c.writing(io, "record", 1, c.Rate, c) }

func (c *benchProduceCmd) options() []kgo.Opt { return c.benchWrites.options() }

func (c *benchProduceCmd) open(ctx context.Context, x *benchClient) error {
	return c.work(ctx, x, oneTurn)
}

func (c *benchProduceCmd) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	for due := range turns {
		x.Produce(ctx, x.record(), func(r *kgo.Record, err error) {
			if err != nil {
				x.fail(fmt.Errorf("produce to %s: %w", c.Topic, err))
				return
			}
			x.done(due, 1, len(r.Value))
		})
	}
	return x.Flush(ctx)
}

// benchTxnCmd measures transactions.
type benchTxnCmd struct {
	benchFlags
	Rate float64 `name:"rate" help:"${bench_txn_rate}"`
	Each int64   `name:"records-per-transaction" default:"1" help:"Records written in each transaction."`
}

// Run commits until the end asked for.
func (c *benchTxnCmd) Run(io streams) error {
	if c.Each < 1 {
		return fmt.Errorf("--records-per-transaction %d: at least 1", c.Each)
	}
	return c.writing(io, "transaction", c.Each, c.Rate, c)
}

func (c *benchTxnCmd) options() []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(benchName()), kgo.ProducerLinger(0)}
}

func (c *benchTxnCmd) open(ctx context.Context, x *benchClient) error { return c.work(ctx, x, oneTurn) }

func (c *benchTxnCmd) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	records := make([]*kgo.Record, c.Each)
	for due := range turns {
		if err := x.BeginTransaction(); err != nil {
			return err
		}
		for i := range records {
			records[i] = x.record()
		}
		if err := x.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return fmt.Errorf("produce to %s: %w", c.Topic, err)
		}
		if err := x.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
		x.done(due, len(records), len(records)*c.Size)
	}
	return nil
}

// benchConsumeCmd measures reading.
type benchConsumeCmd struct {
	benchFlags
	read atomic.Int64 // records, by all clients
}

// benchFiller writes no record beside those that it is told to.
type benchFiller struct{ *benchProduceCmd }

func (benchFiller) open(context.Context, *benchClient) error { return nil }

// benchFill is how many bytes a topic is filled with before it is read, unless --records says otherwise.
const benchFill = 1 << 30

// Run reads a topic, and fills one before if none is named.
func (c *benchConsumeCmd) Run(io streams) error {
	if err := c.check(0); err != nil {
		return err
	}
	return c.withTopic(func(ctx context.Context, made bool) error {
		if made {
			fill := benchLimits{of: "record", turns: c.Records, clients: c.Clients, bytes: int64(c.Size)}
			if c.Records == 0 {
				fill.turns = max(1, benchFill/fill.bytes)
			}
			w := benchFiller{&benchProduceCmd{c.benchFlags, benchWrites{Acks: "all", Idempotent: true}}}
			if _, err := c.measure(ctx, io, fill, w); err != nil {
				return err
			}
		}
		r, err := c.measure(ctx, io, benchLimits{of: "fetch", duration: c.Duration, clients: c.Clients}, c)
		if err != nil {
			return err
		}
		return r.print(io, c.JSON)
	})
}

func (c *benchConsumeCmd) options() []kgo.Opt {
	return []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepRetryableFetchErrors(),
		kgo.KeepControlRecords()}
}

// open shares the partitions out between the clients.
func (c *benchConsumeCmd) open(ctx context.Context, x *benchClient) (err error) {
	x.from, x.to, err = c.offsets(ctx, x.Client)
	for p := range x.from {
		if int(p)%c.Clients != x.number || x.from[p] == x.to[p] {
			delete(x.from, p)
		}
	}
	return err
}

func (c *benchConsumeCmd) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	todo := map[int32]kgo.Offset{}
	for p, at := range x.from {
		todo[p] = kgo.NewOffset().At(at)
	}
	x.AddConsumePartitions(map[string]map[int32]kgo.Offset{c.Topic: todo})
	for due := range turns {
		more := c.Records - c.read.Load()
		if len(todo) == 0 || c.Records > 0 && more <= 0 {
			break
		}
		fetches := x.PollRecords(ctx, int(more)) // all there are, without a limit
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consume %s: %w", c.Topic, err)
		}
		records, bytes := 0, 0
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				if !r.Attrs.IsControl() {
					records, bytes = records+1, bytes+len(r.Key)+len(r.Value)
				}
			}
			if past(p, x.to[p.Partition], todo) {
				delete(todo, p.Partition)
			}
		})
		c.read.Add(int64(records))
		x.done(due, records, bytes)
	}
	return nil
}

// benchRoundtripCmd measures the way from a writer to a reader.
type benchRoundtripCmd struct {
	benchFlags
	benchWrites
}

// Run sends records around. Without a rate each client waits for a record before it sends the next.
func (c *benchRoundtripCmd) Run(io streams) error { return c.writing(io, "round trip", 1, c.Rate, c) }

func (c *benchRoundtripCmd) options() []kgo.Opt {
	return append(c.benchWrites.options(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// open gives the client a partition, which it may share with others, and begins to read at its end.
func (c *benchRoundtripCmd) open(ctx context.Context, x *benchClient) error {
	_, ends, err := c.offsets(ctx, x.Client)
	if err != nil {
		return err
	}
	x.partition = int32(x.number % len(ends))
	x.AddConsumePartitions(map[string]map[int32]kgo.Offset{
		c.Topic: {x.partition: kgo.NewOffset().At(ends[x.partition])}})
	return c.work(ctx, x, oneTurn)
}

// benchWindow is how many records are on their way at most where they are sent at a rate.
const benchWindow = 10_000

func (c *benchRoundtripCmd) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	away := make(chan struct{}, 1)
	if c.Rate > 0 {
		away = make(chan struct{}, benchWindow)
	}
	reading, stop := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() { c.read(reading, x, away) })
	defer reader.Wait()
	defer stop()
	send := func() bool {
		select {
		case away <- struct{}{}:
			return true
		case <-ctx.Done():
			return false
		}
	}
	for due := range turns {
		if !send() {
			break
		}
		if c.Rate == 0 {
			due = time.Now() // until now the trip before was under way
		}
		r := x.record()
		r.Partition = x.partition
		r.Key = binary.BigEndian.AppendUint64(x.mark[:len(x.mark):len(x.mark)], uint64(due.Sub(x.began)))
		x.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				x.fail(fmt.Errorf("produce to %s: %w", c.Topic, err))
			}
		})
	}
	for range cap(away) { // when all fit in, none is on its way
		if !send() {
			break
		}
	}
	return ctx.Err()
}

// read takes the client's own records off the way.
func (c *benchRoundtripCmd) read(ctx context.Context, x *benchClient, away <-chan struct{}) {
	for {
		fetches := x.PollFetches(ctx)
		if ctx.Err() != nil {
			return
		}
		if err := fetches.Err(); err != nil {
			x.fail(fmt.Errorf("consume %s: %w", c.Topic, err))
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if due, own := bytes.CutPrefix(r.Key, x.mark); own {
				x.done(x.began.Add(time.Duration(binary.BigEndian.Uint64(due))), 1, len(r.Key)+len(r.Value))
				<-away
			}
		})
	}
}
