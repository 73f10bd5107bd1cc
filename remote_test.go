package sekali_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"sekali"
	"sekali/internal/broker"
)

// listen starts a broker with settings of the form NAME=VALUE, and returns its address.
func (b *bed) listen(settings ...string) []string {
	t, c := b.t, broker.Defaults()
	c.Store.Dir, c.Admin, c.Log = t.TempDir(), "", slog.New(slog.DiscardHandler)
	c.TxnPartitions, c.OffsetsPartitions = 1, 1
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		b.is(name, c.Set(name, value), nil)
	}
	server, err := broker.Open(b.ctx, c)
	b.is("open", err, nil)
	served := server.Start()
	t.Cleanup(func() { b.is("stop", errors.Join(server.Shutdown(context.Background()), <-served), nil) })
	return []string{server.Addrs()[0].String()}
}

func connect(t *testing.T, o sekali.ConnectOptions) *bed {
	t.Helper()
	b := &bed{t: t, ctx: t.Context()}
	var err error
	b.DB, err = sekali.Connect(b.ctx, b.listen("listeners=PLAINTEXT://127.0.0.1:0"), o)
	b.is("connect", err, nil)
	t.Cleanup(func() { b.is("close", b.Close(), nil) })
	return b
}

func TestAnIdleReadEndsWithTheContextsError(t *testing.T) {
	b := connect(t, sekali.ConnectOptions{})
	b.topic("t", 1, nil)
	for name, wait := range map[string]func(context.Context) error{
		"Read": func(ctx context.Context) error {
			_, err := b.Read(ctx, at("t", 0), sekali.ReadOptions{Wait: time.Minute})
			return err
		},
		"Follow": func(ctx context.Context) (last error) {
			for _, err := range b.Follow(ctx, at("t", 0)) {
				last = err
			}
			return last
		},
	} {
		b.read(at("t", 0), sekali.ReadOptions{}) // leaves a connection, so that the deadline meets no dial
		ctx, cancel := context.WithTimeout(b.ctx, 30*time.Millisecond)
		if err := wait(ctx); err == nil || err.Error() != context.DeadlineExceeded.Error() {
			t.Errorf("%s: %v", name, err)
		}
		cancel()
	}
}

func TestAnOldRecordIsStoredWithAWarning(t *testing.T) {
	var log strings.Builder
	b := connect(t, sekali.ConnectOptions{Log: slog.New(slog.NewTextHandler(&log, nil))})
	for _, topic := range []string{"append", "at", "tx", "recent"} {
		b.topic(topic, 1, map[string]string{"retention.ms": "7d"})
	}
	b.topic("ledger", 1, nil)
	old := sekali.Record{Time: time.UnixMilli(1_790_000_000)}
	b.put("append", old)
	b.put("append", old)
	b.put("ledger", old)
	b.put("recent", sekali.Record{Time: time.Now().Add(-time.Hour)})
	_, err := b.AppendAt(b.ctx, at("at", 0), old)
	b.is("AppendAt", err, nil)
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	b.is("transaction", w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "tx", old)
		return err
	}), nil)
	for topic, want := range map[string]int{"append": 1, "at": 1, "tx": 1, "recent": 0, "ledger": 0} {
		if got := strings.Count(log.String(), "topic="+topic+" "); got != want {
			t.Errorf("%d warnings for %s, want %d: %s", got, topic, want, &log)
		}
	}
}

func TestRequestsHaveTheClientID(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer func() { check(listener.Close()) }()
	header := make(chan string, 1)
	go func() {
		conn, err := listener.Accept()
		check(err)
		got := make([]byte, 14+len("billing")) // size, key, version, correlation id and the length of the client id
		_, err = io.ReadFull(conn, got)
		check(errors.Join(err, conn.Close()))
		header <- string(got)
	}()
	_, err = sekali.Connect(t.Context(), []string{listener.Addr().String()}, sekali.ConnectOptions{ClientID: "billing"})
	if got := <-header; !strings.HasSuffix(got, "\x07billing") {
		t.Errorf("the request begins with %q: %v", got, err)
	}
}
