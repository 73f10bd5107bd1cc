package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"sekali/internal/testkit/rawclient"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
)

const idTopic = "ids"

// idWriter is a stock client that does not wait for each acknowledgement.
type idWriter interface {
	send(ctx context.Context, id, value []byte) error // id may be nil
	flush(ctx context.Context) error
	stored(ctx context.Context) (int, error) // records, as the server says
	close()
}

// write returns the rate of acknowledged records. Afterwards it sends the first one again, and requires that the server
// drops it exactly if it has an id.
func (l idLoad) write(ctx context.Context, w idWriter) (rate float64, err error) {
	value := make([]byte, l.size)
	send := func(n int) error {
		if !l.ids {
			return w.send(ctx, nil, value)
		}
		id := append(make([]byte, 0, 36), "00000000-0000-0000"...) // as long as a UUID
		return w.send(ctx, strconv.AppendInt(id, int64(1e17+n), 10), value)
	}
	if err := errors.Join(send(0), w.flush(ctx)); err != nil {
		return 0, err
	}
	n, began := 0, time.Now()
	for err == nil && (n < l.records || l.records == 0 && (n%64 > 0 || time.Since(began) < l.duration)) {
		n++
		err = send(n)
	}
	err = errors.Join(err, w.flush(ctx))
	rate = float64(n) / time.Since(began).Seconds()
	if err = errors.Join(err, send(0), w.flush(ctx)); err != nil {
		return 0, err
	}
	want := n + 2
	if l.ids {
		want--
	}
	got, err := w.stored(ctx)
	if err == nil && got != want {
		err = fmt.Errorf("%d records are stored, not %d", got, want)
	}
	return rate, err
}

// firstError keeps an error of the acknowledgements.
type firstError struct{ atomic.Pointer[error] }

func (f *firstError) note(err error) { f.CompareAndSwap(nil, &err) }

func (f *firstError) err() error {
	if p := f.Load(); p != nil {
		return *p
	}
	return nil
}

type kafkaIDs struct {
	cl      *kgo.Client
	done    func(*kgo.Record, error)
	highest atomic.Int64 // of the acknowledged offsets
	failed  firstError
}

func connectKafka(_ context.Context, s *server, ids bool) (idWriter, error) {
	c, err := rawclient.Dial(s.addr)
	if err != nil {
		return nil, err
	}
	var set map[string]string
	if ids {
		set = map[string]string{"sekali.dedup.window.ms": "1h"}
	}
	_, err = c.CreateTopic(idTopic, 1, set)
	if err = errors.Join(err, c.Close()); err != nil {
		return nil, err
	}
	k := new(kafkaIDs)
	k.done = func(r *kgo.Record, err error) {
		if err != nil {
			k.failed.note(err)
		} else if r.Offset > k.highest.Load() {
			k.highest.Store(r.Offset)
		}
	}
	k.cl, err = kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.DefaultProduceTopic(idTopic),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(50_000))
	return k, err
}

func (k *kafkaIDs) send(ctx context.Context, id, value []byte) error {
	r := &kgo.Record{Value: value}
	if id != nil {
		r.Headers = []kgo.RecordHeader{{Key: "message-id", Value: id}}
	}
	k.cl.Produce(ctx, r, k.done)
	return nil
}

func (k *kafkaIDs) flush(ctx context.Context) error {
	return errors.Join(k.cl.Flush(ctx), k.failed.err())
}
func (k *kafkaIDs) close() { k.cl.Close() }

// stored relies on the offset of a dropped record being its original's.
func (k *kafkaIDs) stored(context.Context) (int, error) { return int(k.highest.Load()) + 1, nil }

type natsIDs struct {
	nc     *nats.Conn
	js     jetstream.JetStream
	stream jetstream.Stream
	failed firstError
}

func connectNATS(ctx context.Context, s *server, _ bool) (idWriter, error) {
	window := pending
	if s.durable { // it flushes each message alone, so a longer queue only takes longer to drain
		window = 256
	}
	n := new(natsIDs)
	var err error
	if n.nc, err = nats.Connect("nats://" + s.addr); err != nil {
		return nil, err
	}
	n.js, err = jetstream.New(n.nc, jetstream.WithPublishAsyncMaxPending(window),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) { n.failed.note(err) }))
	if err == nil {
		n.stream, err = n.js.CreateStream(ctx,
			jetstream.StreamConfig{Name: idTopic, Subjects: []string{idTopic}, Duplicates: time.Hour})
	}
	if err != nil {
		n.close()
	}
	return n, err
}

func (n *natsIDs) send(_ context.Context, id, value []byte) error {
	m := &nats.Msg{Subject: idTopic, Data: value}
	if id != nil {
		m.Header = nats.Header{jetstream.MsgIDHeader: {string(id)}}
	}
	_, err := n.js.PublishMsgAsync(m, jetstream.WithStallWait(time.Minute))
	return err
}

func (n *natsIDs) flush(ctx context.Context) error {
	select {
	case <-n.js.PublishAsyncComplete():
		return n.failed.err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *natsIDs) stored(ctx context.Context) (int, error) {
	info, err := n.stream.Info(ctx)
	if err != nil {
		return 0, err
	}
	return int(info.State.Msgs), nil
}

func (n *natsIDs) close() { n.nc.Close() }
