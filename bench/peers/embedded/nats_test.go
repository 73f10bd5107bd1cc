//go:build !sekali_nopeers

package embedded_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsPatience is far more than a request takes, even behind hundreds of flushes.
const natsPatience = time.Minute

// natsStore is a JetStream stream in files, on a server in this process that listens on no socket.
type natsStore struct {
	server  *server.Server
	conn    *nats.Conn
	js      jetstream.JetStream
	stream  jetstream.Stream
	batches atomic.Int64
}

func openNATS(dir string, m mode) (store, error) {
	srv, err := server.NewServer(&server.Options{
		DontListen: true, NoSigs: true, NoLog: true, JetStream: true, StoreDir: dir, SyncAlways: m != forReading,
	})
	if err != nil {
		return nil, err
	}
	s := &natsStore{server: srv}
	if err := s.start(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *natsStore) start() (err error) {
	if s.server.Start(); !s.server.ReadyForConnections(natsPatience) {
		return errors.New("the server did not start")
	}
	if s.conn, err = nats.Connect("", nats.InProcessServer(s.server)); err != nil {
		return err
	}
	if s.js, err = jetstream.New(s.conn, jetstream.WithDefaultTimeout(natsPatience)); err != nil {
		return err
	}
	s.stream, err = s.js.CreateStream(context.Background(), jetstream.StreamConfig{
		Name: topic, Subjects: []string{topic}, Storage: jetstream.FileStorage, AllowAtomicPublish: true,
	})
	return err
}

func (s *natsStore) Close() error {
	s.conn.Close()
	s.server.Shutdown()
	s.server.WaitForShutdown()
	return nil
}

// writer sends several values as an atomic batch, which is the only way for messages to share a flush.
func (s *natsStore) writer() func([][]byte) error {
	return func(values [][]byte) error {
		m := &nats.Msg{Subject: topic, Data: values[0]}
		if len(values) > 1 {
			m.Header = nats.Header{server.JSBatchId: {strconv.FormatInt(s.batches.Add(1), 10)}}
			for i, v := range values {
				m.Data = v
				m.Header.Set(server.JSBatchSeq, strconv.Itoa(i+1))
				if i == len(values)-1 {
					m.Header.Set(server.JSBatchCommit, "1")
				} else if err := s.conn.PublishMsg(m); err != nil {
					return err
				}
			}
		}
		_, err := s.js.PublishMsg(context.Background(), m)
		return err
	}
}

// unwaited does not use PublishAsync, with which the server flushes each message by itself.
func (s *natsStore) unwaited() (add func([]byte) error, flush func() error) {
	return gathered(s.writer(), func() error { return nil })
}

// scan pulls with a consumer that has no acknowledgements and no file. NATS cannot lend: its values are always owned.
func (s *natsStore) scan(_ bool, fn func([]byte) bool) (err error) {
	ctx := context.Background()
	c, err := s.stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true,
	})
	if err != nil {
		return err
	}
	info := c.CachedInfo()
	defer func() { err = errors.Join(err, s.stream.DeleteConsumer(ctx, info.Name)) }()
	messages, err := c.Messages(jetstream.PullMaxMessages(5000))
	if err != nil {
		return err
	}
	defer messages.Stop()
	defer time.AfterFunc(natsPatience, messages.Stop).Stop()
	for range info.NumPending {
		m, err := messages.Next()
		if err != nil || !fn(m.Data()) {
			return err
		}
	}
	return nil
}
