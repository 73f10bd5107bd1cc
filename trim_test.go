package sekali_test

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
)

// keeps checks the committed values of partition 0 from its start.
func (b *bed) keeps(topic, want string) {
	b.t.Helper()
	if got, _ := b.read(at(topic, -1), sekali.ReadOptions{}); got != want {
		b.t.Fatalf("%s keeps %q, want %q", topic, got, want)
	}
}

func TestTrimDeletesOnlyWhatIsAsked(t *testing.T) {
	t.Parallel()
	for _, b := range []*bed{open(t), connect(t, sekali.ConnectOptions{})} {
		b.topic("t", 2, nil)
		b.topic("compacted", 1, map[string]string{"cleanup.policy": "compact"})
		for p := range int32(2) {
			for _, v := range []string{"a", "b", "c"} {
				b.put("t", sekali.Record{Value: []byte(v), Partition: &p})
			}
		}
		for _, c := range []struct {
			before sekali.Position
			want   error
			keeps  string
		}{
			{at("t", -1), nil, "a b c"},
			{at("t", 0), nil, "a b c"},
			{at("t", -2), sekali.ErrInvalid, "a b c"},
			{at("t", 4), sekali.ErrOutOfRange, "a b c"},
			{at("t", math.MaxInt64), sekali.ErrOutOfRange, "a b c"},
			{at("", 1), sekali.ErrInvalid, "a b c"},
			{at("missing", 1), sekali.ErrNotFound, "a b c"},
			{at("compacted", 0), sekali.ErrRejected, "a b c"},
			{sekali.Position{Topic: "t", Partition: 2, Offset: 1}, sekali.ErrNotFound, "a b c"},
			{sekali.Position{Topic: "t", Partition: -1, Offset: 1}, sekali.ErrNotFound, "a b c"},
			{at("t", 2), nil, "c"},
			{at("t", 1), nil, "c"},
			{at("t", -1), nil, "c"},
			{at("t", 3), nil, ""},
		} {
			if err := b.Trim(b.ctx, c.before); !errors.Is(err, c.want) {
				t.Fatalf("Trim(%v): %v, want %v", c.before, err, c.want)
			}
			b.keeps("t", c.keeps)
		}
		if got, _ := b.read(sekali.Position{Topic: "t", Partition: 1}, sekali.ReadOptions{}); got != "a b c" {
			t.Errorf("the other partition keeps %q", got)
		}
	}
}

func TestTrimSparesAnOpenTransaction(t *testing.T) {
	t.Parallel()
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", value("a"))
	w, err := b.Writer(b.ctx, "w")
	b.is("writer", err, nil)
	b.is("transaction", w.Transact(b.ctx, func(tx *sekali.Tx) error {
		_, err := tx.Append(b.ctx, "t", value("b"), value("c"))
		b.is("into the transaction", b.Trim(b.ctx, at("t", 2)), sekali.ErrRejected)
		b.keeps("t", "a")
		b.is("up to the transaction", b.Trim(b.ctx, at("t", 1)), nil)
		return err
	}), nil)
	b.is("an internal topic", b.Trim(b.ctx, at("__transaction_state", 1)), sekali.ErrInvalid)
	b.reopen()
	if got, _ := b.read(at("t", -1), sekali.ReadOptions{Wait: time.Minute}); got != "b c" {
		t.Errorf("the topic keeps %q", got)
	}
}

// beforeTrim is a connection that calls a function before it sends a DeleteRecords request.
type beforeTrim struct {
	net.Conn
	do func()
}

func (c beforeTrim) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.DeleteRecords {
		c.do()
	}
	return c.Conn.Write(request)
}

// The topic changes after the client's last look at it, so only the broker can tell.
func TestTrimSparesANewTopicOfThatName(t *testing.T) {
	t.Parallel()
	b := open(t)
	b.topic("t", 1, nil)
	b.put("t", value("a"), value("b"))
	recreate := sync.OnceFunc(func() {
		b.is("delete", b.DeleteTopic(b.ctx, "t"), nil)
		b.topic("t", 1, nil)
		b.put("t", value("x"), value("y"))
	})
	c, err := front.Connect(b.ctx, front.Remote{Addrs: []string{"node:1"},
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := b.Dial(ctx, network, addr)
			return beforeTrim{conn, recreate}, err
		}})
	b.is("connect", err, nil)
	defer c.Close()
	b.is("trim", c.As(front.Owner).Trim(b.ctx, front.Position{Topic: "t", Offset: 2}), sekali.ErrNotFound)
	b.keeps("t", "x y")
}
