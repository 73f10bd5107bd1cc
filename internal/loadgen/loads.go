package loadgen

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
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

// produceLoad is Produce with its options.
type produceLoad struct {
	*Options
	Produce
}

func (l Produce) run(ctx context.Context, o *Options) (*Result, error) {
	if l.Each > 0 {
		return o.writing(ctx, "write", l.Each, l.Rate/float64(l.Each), &produceLoad{o, l})
	}
	return o.writing(ctx, "record", 1, l.Rate, &produceLoad{o, l})
}

func (c *produceLoad) options() []kgo.Opt { return slices.Clone(c.Producer) }

func (c *produceLoad) open(ctx context.Context, x *benchClient) error {
	return c.work(ctx, x, oneTurn)
}

func (c *produceLoad) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	if c.Each > 0 {
		return c.workInStep(ctx, x, turns)
	}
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

// workInStep sends the records of a turn and waits for them before the next turn.
func (c *produceLoad) workInStep(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	records := make([]*kgo.Record, c.Each)
	for due := range turns {
		if err := x.write(ctx, records); err != nil {
			return fmt.Errorf("produce to %s: %w", c.Topic, err)
		}
		x.done(due, len(records), len(records)*c.Size)
	}
	return nil
}

// txnLoad is Txn with its options.
type txnLoad struct {
	*Options
	Txn
}

func (l Txn) run(ctx context.Context, o *Options) (*Result, error) {
	return o.writing(ctx, "transaction", l.Each, l.Rate, &txnLoad{o, l})
}

func (c *txnLoad) options() []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(Name()), kgo.ProducerLinger(0)}
}

func (c *txnLoad) open(ctx context.Context, x *benchClient) error { return c.work(ctx, x, oneTurn) }

func (c *txnLoad) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	records := make([]*kgo.Record, c.Each)
	for due := range turns {
		if err := x.BeginTransaction(); err != nil {
			return err
		}
		if err := x.write(ctx, records); err != nil {
			return fmt.Errorf("produce to %s: %w", c.Topic, err)
		}
		if err := x.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
		x.done(due, len(records), len(records)*c.Size)
	}
	return nil
}

// consumeLoad is the state of a Consume.
type consumeLoad struct {
	*Options
	read atomic.Int64 // records, by all clients
}

// benchFiller writes no record beside those that it is told to.
type benchFiller struct{ *produceLoad }

func (benchFiller) open(context.Context, *benchClient) error { return nil }

// benchFill is how many bytes a topic is filled with before it is read, unless --records says otherwise.
const benchFill = 1 << 30

func (l Consume) run(ctx context.Context, o *Options) (*Result, error) {
	if l.Fill {
		fill := benchLimits{of: "record", turns: o.Records, clients: o.Clients, bytes: int64(o.Size)}
		if o.Records == 0 {
			fill.turns = max(1, benchFill/fill.bytes)
		}
		w := benchFiller{&produceLoad{o, Produce{Producer: []kgo.Opt{kgo.ProducerLinger(0)}}}}
		if _, err := o.measure(ctx, fill, w); err != nil {
			return nil, err
		}
	}
	return o.measure(ctx, benchLimits{of: "fetch", duration: o.Duration, clients: o.Clients}, &consumeLoad{Options: o})
}

func (c *consumeLoad) options() []kgo.Opt {
	return []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepRetryableFetchErrors(),
		kgo.KeepControlRecords()}
}

// open shares the partitions out between the clients.
func (c *consumeLoad) open(ctx context.Context, x *benchClient) (err error) {
	x.from, x.to, err = c.Offsets(ctx, x.Client)
	for p := range x.from {
		if int(p)%c.Clients != x.number || x.from[p] == x.to[p] {
			delete(x.from, p)
		}
	}
	return err
}

func (c *consumeLoad) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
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
			if n := len(p.Records); n > 0 && p.Records[n-1].Offset >= x.to[p.Partition]-1 {
				delete(todo, p.Partition)
			}
		})
		c.read.Add(int64(records))
		x.done(due, records, bytes)
	}
	return nil
}

// roundtripLoad is Roundtrip with its options.
type roundtripLoad struct {
	*Options
	Roundtrip
	window int // the most records on their way at a rate
}

func (l Roundtrip) run(ctx context.Context, o *Options) (*Result, error) {
	return o.writing(ctx, "round trip", 1, l.Rate, &roundtripLoad{o, l, benchWindow})
}

func (c *roundtripLoad) options() []kgo.Opt {
	return append(slices.Clone(c.Producer), kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

// open gives the client a partition, which it may share with others, and begins to read at its end.
func (c *roundtripLoad) open(ctx context.Context, x *benchClient) error {
	_, ends, err := c.Offsets(ctx, x.Client)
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

func (c *roundtripLoad) work(ctx context.Context, x *benchClient, turns iter.Seq[time.Time]) error {
	away := make(chan struct{}, 1)
	if c.Rate > 0 {
		away = make(chan struct{}, c.window)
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
		if x.spread == 0 {
			r.Partition = x.partition
		}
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
func (c *roundtripLoad) read(ctx context.Context, x *benchClient, away <-chan struct{}) {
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
