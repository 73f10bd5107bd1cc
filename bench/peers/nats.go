package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/procfs"

	"sekali/internal/loadgen"
)

// natsClient does with nats.go what `sekali bench` does with franz-go. Messages have a Nats-Msg-Id, by which the server
// knows a retry, as a Kafka broker does by the sequence numbers of an idempotent producer.
type natsClient struct{}

// pending is how many messages wait for their acknowledgement at most.
const pending = 4000

// natsRun is one load. Owner: the goroutine that runs it, but for what mu guards.
type natsRun struct {
	js      jetstream.JetStream
	stream  jetstream.Stream
	subject string
	value   []byte
	sent    int

	mu      sync.Mutex
	due     map[*nats.Msg]time.Time
	latency *hdrhistogram.Histogram // microseconds
	err     error
}

// with runs fn with a stream that takes what is sent to the subject of its name, and deletes it unless l.keep.
func (natsClient) with(ctx context.Context, s *server, l load, fn func(*natsRun) (*result, error)) (*result, error) {
	nc, err := nats.Connect("nats://" + s.addr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	r := &natsRun{subject: "bench", value: make([]byte, l.size), due: map[*nats.Msg]time.Time{}}
	if l.keep {
		r.subject = firstTopic
	}
	r.js, err = jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(pending),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, _ *jetstream.PubAck) {
			r.acked(m, nil)
		}),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) { r.acked(m, err) }))
	if err != nil {
		return nil, err
	}
	r.stream, err = r.js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: r.subject, Subjects: []string{r.subject}})
	if err != nil {
		return nil, err
	}
	res, err := fn(r)
	if !l.keep {
		err = errors.Join(err, r.js.DeleteStream(ctx, r.subject))
	}
	return res, err
}

func (r *natsRun) acked(m *nats.Msg, err error) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = r.latency.RecordValue(now.Sub(r.due[m]).Microseconds()) // one that is too long ends the run by its timeout
	delete(r.due, m)
	r.err = errors.Join(r.err, err)
}

// publish sends messages as they are due and waits for the acknowledgements.
func (r *natsRun) publish(ctx context.Context, l load) error {
	r.latency = hdrhistogram.New(1, (10 * time.Minute).Microseconds(), 3)
	began := time.Now()
	for n := 0; l.records == 0 || n < l.records; n++ {
		due := time.Now()
		if l.rate > 0 {
			due = began.Add(time.Duration(float64(n) / l.rate * float64(time.Second)))
			loadgen.WaitFor(ctx, due)
		}
		if l.duration > 0 && due.Sub(began) >= l.duration {
			break
		}
		r.sent++
		m := &nats.Msg{Subject: r.subject, Data: r.value, Header: nats.Header{jetstream.MsgIDHeader: {strconv.Itoa(r.sent)}}}
		r.mu.Lock()
		r.due[m] = due
		r.mu.Unlock()
		if _, err := r.js.PublishMsgAsync(m, jetstream.WithStallWait(time.Minute)); err != nil {
			return err
		}
	}
	select {
	case <-r.js.PublishAsyncComplete():
	case <-ctx.Done():
		return ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// measured runs fn and adds up what it did to so many messages.
func measured(s *server, size int, fn func() (messages int, err error)) (*result, error) {
	p, err := procfs.NewProc(s.process.PID())
	if err != nil {
		return nil, err
	}
	before, err := p.Stat()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	n, err := fn()
	if err != nil {
		return nil, err
	}
	seconds := time.Since(began).Seconds()
	after, err := p.Stat()
	r := &result{Records: int64(n), RecordsPS: float64(n) / seconds, MBPS: float64(n*size) / 1e6 / seconds}
	r.Server = &loadgen.Process{CPUPerGB: (after.CPUTime() - before.CPUTime()) / (float64(n*size) / 1e9)}
	return r, err
}

func (c natsClient) produce(ctx context.Context, s *server, l load) (*result, error) {
	if err := touch(l.bytes()); err != nil {
		return nil, err
	}
	return c.with(ctx, s, l, func(r *natsRun) (*result, error) {
		if err := r.publish(ctx, load{records: 1}); err != nil {
			return nil, err
		}
		res, err := measured(s, l.size, func() (int, error) {
			before := r.sent
			err := r.publish(ctx, l)
			return r.sent - before, err
		})
		if err != nil {
			return nil, err
		}
		ms := func(percentile float64) float64 { return float64(r.latency.ValueAtPercentile(percentile)) / 1000 }
		res.Latency.P50, res.Latency.P99, res.Latency.P999 = ms(50), ms(99), ms(99.9)
		return res, nil
	})
}

func (c natsClient) consume(ctx context.Context, s *server, l load) (*result, error) {
	return c.with(ctx, s, l, func(r *natsRun) (*result, error) {
		if err := r.publish(ctx, load{records: l.records}); err != nil {
			return nil, err
		}
		return measured(s, l.size, func() (int, error) {
			reader, err := r.stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
			if err != nil {
				return 0, err
			}
			messages, err := reader.Messages(jetstream.PullMaxMessages(5000))
			if err != nil {
				return 0, err
			}
			defer messages.Stop()
			defer context.AfterFunc(ctx, messages.Stop)()
			for n := range l.records {
				if _, err := messages.Next(); err != nil {
					return n, err
				}
			}
			return l.records, nil
		})
	})
}

func (natsClient) commit(context.Context, *server, load) (*result, error) { return nil, errNone }

func (c natsClient) first(ctx context.Context, s *server) error {
	for ctx.Err() == nil {
		nc, err := nats.Connect("nats://" + s.addr)
		if err != nil {
			time.Sleep(time.Millisecond)
			continue
		}
		defer nc.Close()
		js, err := jetstream.New(nc)
		if err != nil {
			return err
		}
		for ctx.Err() == nil {
			if _, err = js.Publish(ctx, firstTopic, []byte("first"), jetstream.WithRetryAttempts(0)); err == nil {
				return nil
			}
			if _, err := js.Stream(ctx, firstTopic); errors.Is(err, jetstream.ErrStreamNotFound) {
				_, _ = js.CreateStream(ctx, jetstream.StreamConfig{Name: firstTopic, Subjects: []string{firstTopic}})
			}
		}
	}
	return ctx.Err()
}
