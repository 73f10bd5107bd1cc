package ids

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/localcluster/idload"
	"sekali/internal/testkit/rawclient"
)

// floodWhile writes new ids at full speed while a condition holds, and returns how many a second.
func (t *topic) floodWhile(ctx context.Context, holds func() bool) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	first, began := t.next.Load(), time.Now()
	err := t.Flood(ctx, func(int64) (idload.Span, bool) {
		if !holds() {
			return idload.Span{}, false
		}
		return t.take(idload.BatchIDs), true
	})
	return float64(t.next.Load()-first) / time.Since(began).Seconds(), err
}

// floodTo writes until the topic has about so many records.
func (t *topic) floodTo(ctx context.Context, end int64) (float64, error) {
	return t.floodWhile(ctx, func() bool { return t.next.Load() < end })
}

// during returns a condition that holds for so long from now on.
func during(d time.Duration) func() bool {
	end := time.Now().Add(d)
	return func() bool { return time.Now().Before(end) }
}

// repeatOld sends ids again for a turn, each batch from all over the topic, and returns how many a second. It fails
// unless the daemon drops them all.
func (t *topic) repeatOld(ctx context.Context, turn time.Duration) (float64, error) {
	const dropped, count = "sekali_duplicate_records_total", 100
	before, err := t.metric(dropped)
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, turn+patience)
	defer cancel()

	var sent atomic.Int64
	stride, goesOn, began := t.next.Load()/count, during(turn), time.Now()
	err = t.Flood(ctx, func(int64) (idload.Span, bool) {
		if !goesOn() {
			return idload.Span{}, false
		}
		sent.Add(count)
		return idload.Span{First: rand.Int64N(stride), Count: count, Gap: stride - 1}, true
	})
	rate := float64(sent.Load()) / time.Since(began).Seconds()

	after, metricErr := t.metric(dropped)
	if err := errors.Join(err, metricErr); err != nil {
		return 0, err
	}
	if int64(after-before) != sent.Load() {
		return 0, fmt.Errorf("the daemon dropped %.0f of %d duplicates", after-before, sent.Load())
	}
	return rate, nil
}

// steady offers 10,000 ids a second, and asks before each write whether to go on and whether it counts. It returns the
// p99 in milliseconds, or NaN if too few counted. A write's time runs from when it was due, so a stall counts for every
// batch that it delays.
func (t *topic) steady(ctx context.Context, ask func() (goesOn, counts bool)) (float64, error) {
	const count, every, clients, enough = 50, 5 * time.Millisecond, 16, 100
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()

	var mu sync.Mutex
	var latencies []time.Duration
	var numbers atomic.Int64
	began := time.Now()

	err := t.Together(ctx, clients, func(ctx context.Context, c *idload.Client) error {
		for {
			number := numbers.Add(1)
			due := began.Add(time.Duration(number) * every)
			time.Sleep(time.Until(due))
			goesOn, counts := ask()
			if !goesOn || ctx.Err() != nil {
				return nil
			}

			if err := c.Write(ctx, int32(number%int64(t.Partitions)), t.take(count)); err != nil {
				return err
			}
			latency := time.Since(due)

			if counts {
				mu.Lock()
				latencies = append(latencies, latency)
				mu.Unlock()
			}
		}
	})
	if err != nil || len(latencies) < enough {
		return math.NaN(), err
	}

	slices.Sort(latencies)
	return latencies[len(latencies)*99/100].Seconds() * 1000, nil
}

// transact has four producers commit a batch of new ids at a time for a turn, and returns the ids a second.
func (t *topic) transact(ctx context.Context, turn time.Duration) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, turn+patience)
	defer cancel()

	// The first producer of a daemon waits for the coordinator, which is no part of the turn.
	early := producer{Client: &idload.Client{Topic: t.Topic}, name: t.Name}
	defer early.Close()
	if err := early.Retry(ctx, early.init); err != nil {
		return 0, err
	}

	var producers atomic.Int32
	first, goesOn, began := t.next.Load(), during(turn), time.Now()
	err := t.Together(ctx, 4, func(ctx context.Context, c *idload.Client) error {
		p := producer{Client: c, name: fmt.Sprint(t.Name, "-", producers.Add(1))}
		err := c.Retry(ctx, p.init)
		for err == nil && goesOn() {
			err = p.commit(ctx, t.take(idload.BatchIDs))
		}
		return err
	})
	return float64(t.next.Load()-first) / time.Since(began).Seconds(), err
}

// producer writes transactions of version 2, in which a partition need not be added, and each has an epoch of its own.
type producer struct {
	*idload.Client
	name  string
	id    int64
	epoch int16
}

func (p *producer) init() error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.TransactionalID, req.TransactionTimeoutMillis = 4, &p.name, 60_000
	resp, err := p.Call(req)
	if err != nil {
		return err
	}

	got := resp.(*kmsg.InitProducerIDResponse)
	p.id, p.epoch = got.ProducerID, got.ProducerEpoch
	return kerr.ErrorForCode(got.ErrorCode)
}

func (p *producer) commit(ctx context.Context, s idload.Span) error {
	write := rawclient.Produce(12, p.Name, rand.Int32N(p.Partitions), s.Build(batch.AttrTransactional, p.id, p.epoch, 0))
	write.TransactionID = &p.name
	if err := p.Retry(ctx, func() error { return p.Produce(write) }); err != nil {
		return err
	}

	end := &kmsg.EndTxnRequest{Version: 5, TransactionalID: p.name, Commit: true}
	end.ProducerID, end.ProducerEpoch = p.id, p.epoch
	return p.Retry(ctx, func() error {
		resp, err := p.Call(end)
		if err != nil {
			return err
		}

		got := resp.(*kmsg.EndTxnResponse)
		p.id, p.epoch = got.ProducerID, got.ProducerEpoch
		return kerr.ErrorForCode(got.ErrorCode)
	})
}
