package broker

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/front"
	"sekali/internal/twophase"
	"sekali/internal/vfs"
	"sekali/internal/wire"
)

var frontWindow = map[string]string{"sekali.dedup.window.ms": "3600000"}

func frontContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func frontWant(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func idRecords(ids ...string) (rs []front.Record) {
	for _, id := range ids {
		rs = append(rs, front.Record{ID: id, Value: []byte(id), Partition: new(int32)})
	}
	return rs
}

func plainRecords(values ...string) []front.Record {
	rs := idRecords(values...)
	for i := range rs {
		rs[i].ID = ""
	}
	return rs
}

func frontAppend(ctx context.Context, c front.Caller, topic string, rs []front.Record) error {
	_, err := c.Append(ctx, topic, rs, front.AppendOptions{})
	return err
}

func txAppend(ctx context.Context, topic string, values ...string) func(*front.Tx) error {
	return func(tx *front.Tx) error {
		_, err := tx.Append(ctx, topic, plainRecords(values...), front.AppendOptions{})
		return err
	}
}

// frontValues reads the committed values of partition 0, once no transaction is open there.
func frontValues(t *testing.T, c front.Caller, topic string) (values []string) {
	t.Helper()
	ctx := frontContext(t)
	eventually(t, "the end of all transactions", func() bool {
		b, err := c.Bounds(ctx, topic)
		frontWant(t, "bounds", err, nil)
		return b[0].Stable == b[0].End
	})
	for at := (front.Position{Topic: topic}); ; {
		page, err := c.Read(ctx, at, front.ReadOptions{})
		if frontWant(t, "read", err, nil); len(page.Records) == 0 {
			return values
		}
		for _, r := range page.Records {
			values = append(values, string(r.Value))
		}
		at = page.Next
	}
}

func frontWantValues(t *testing.T, c front.Caller, topic string, want ...string) {
	t.Helper()
	if got := frontValues(t, c, topic); !slices.Equal(got, want) {
		t.Fatalf("%s has %q, want %q", topic, got, want)
	}
}

// lossyLink drops the responses to one kind of request, after the broker has sent them.
type lossyLink struct {
	key, left atomic.Int32
	lost      atomic.Pointer[func()] // called after each loss
	requests  atomic.Bool            // it drops the requests instead
}

func (l *lossyLink) lose(key kmsg.Key, n int32, then func()) {
	l.lost.Store(&then)
	l.key.Store(int32(key))
	l.left.Store(n)
}

type lossyConn struct {
	net.Conn
	link *lossyLink
	key  int32
}

func (c *lossyConn) Write(p []byte) (int, error) {
	c.key = int32(binary.BigEndian.Uint16(p[4:]))
	if c.link.requests.Load() && c.loses() {
		return 0, errors.New("the request was lost")
	}
	return c.Conn.Write(p)
}

func (c *lossyConn) loses() bool {
	if c.key != c.link.key.Load() || c.link.left.Add(-1) < 0 {
		return false
	}
	(*c.link.lost.Load())()
	return true
}

func (c *lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil && c.loses() {
		return 0, errors.New("the response was lost")
	}
	return n, err
}

// connectLossy connects as a remote client. resolve gives the listener of an advertised address.
func connectLossy(t *testing.T, resolve func(string) string, addrs ...string) (front.Caller, *lossyLink) {
	t.Helper()
	link := new(lossyLink)
	c, err := front.Connect(frontContext(t), front.Remote{Addrs: addrs,
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr = resolve(addr); addr == "" {
				return nil, errors.New("the node is down")
			}
			nc, err := dialListener(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &lossyConn{Conn: nc, link: link}, nil
		}})
	frontWant(t, "connect", err, nil)
	t.Cleanup(c.Close)
	return c.As(front.Identity{}), link
}

func frontConfig(c *Config) { c.TxnPartitions, c.OffsetsPartitions, c.Txns.TwoPhase = 3, 3, true }

// onNodeAndTrio runs a test over a lossy link against one node and against three. The topic t has a window.
func onNodeAndTrio(t *testing.T, test func(*testing.T, context.Context, front.Caller, *lossyLink)) {
	run := func(t *testing.T, c front.Caller, link *lossyLink) {
		ctx := frontContext(t)
		frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, frontWindow), nil)
		_, err := c.Append(ctx, "t", idRecords("first"), front.AppendOptions{})
		frontWant(t, "append", err, nil)
		test(t, ctx, c, link)
	}
	t.Run("node", func(t *testing.T) {
		c, link := connectLossy(t, func(addr string) string { return addr }, start(t, frontConfig).addr)
		run(t, c, link)
	})
	runInBubble(t, "trio", func(t *testing.T) {
		c, link := startTrio(t, frontConfig).connectFront()
		run(t, c, link)
	})
}

func TestFrontLostProduceResponses(t *testing.T) {
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, link *lossyLink) {
		link.lose(kmsg.Produce, 2, func() {})
		got, err := c.Append(ctx, "t", append(idRecords("first", "a"), plainRecords("b")...),
			front.AppendOptions{Expect: &front.Position{Offset: 1}})
		frontWant(t, "append", err, nil)
		const want = "[{{t 0 0} true false <nil>} {{t 0 2} false false <nil>} {{t 0 3} false false <nil>}]"
		if summary := fmt.Sprint(got); summary != want {
			t.Errorf("results %s", summary)
		}

		brief, cancel := context.WithCancel(ctx)
		link.lose(kmsg.Produce, 1, cancel)
		err = frontAppend(brief, c, "t", idRecords("c"))
		frontWant(t, "append without a response", err, front.ErrUnknownOutcome)
		frontWant(t, "its cause", err, context.Canceled)
		// With the sequence numbers of the last batch this one would pass for its duplicate.
		frontWant(t, "next append", frontAppend(ctx, c, "t", plainRecords("d")), nil)
		if got, err = c.Append(ctx, "t", idRecords("c"), front.AppendOptions{}); err != nil || !got[0].Duplicate {
			t.Fatalf("the repeat: %v, %v", got, err)
		}
		frontWantValues(t, c, "t", "first", "a", "b", "c", "d")
	})
}

func TestFrontLostTransactionResponses(t *testing.T) {
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, link *lossyLink) {
		none := func(context.Context) (twophase.Token, error) { return twophase.Token{}, nil }
		link.lose(kmsg.InitProducerID, 1, func() {})
		w, err := c.Recover(ctx, "w", time.Minute, none)
		frontWant(t, "recover", err, nil)
		frontWant(t, "transaction", w.Transact(ctx, func(tx *front.Tx) error {
			link.lose(kmsg.Produce, 1, func() {})
			frontWant(t, "append", txAppend(ctx, "t", "a")(tx), nil)
			link.lose(kmsg.TxnOffsetCommit, 1, func() {})
			frontWant(t, "advance", tx.Advance(ctx, "g", offsetIn("t", -1), offsetIn("t", 1)), nil)
			link.lose(kmsg.EndTxn, 1, func() {})
			_, err := tx.Prepare(ctx)
			link.lose(kmsg.EndTxn, 1, func() {})
			return err
		}), nil)

		brief, cancel := context.WithCancel(ctx)
		link.lose(kmsg.EndTxn, 1, cancel)
		frontWant(t, "commit without a response", w.Transact(brief, txAppend(ctx, "t", "b")), front.ErrUnknownOutcome)
		frontWant(t, "next transaction", w.Transact(ctx, txAppend(ctx, "t", "c")), nil)
		frontWantValues(t, c, "t", "first", "a", "b", "c")
	})
}

func TestFrontCompletesACommitAfterAnOutage(t *testing.T) {
	ctx := frontContext(t)
	var outage atomic.Pointer[context.CancelFunc] // ends the call that meets it
	c, link := connectLossy(t, func(addr string) string {
		if cancel := outage.Swap(nil); cancel != nil {
			(*cancel)()
			return ""
		}
		return addr
	}, start(t, frontConfig).addr)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	w, err := c.Writer(ctx, "w", time.Minute)
	frontWant(t, "writer", err, nil)

	link.requests.Store(true)
	brief, cancel := context.WithCancel(ctx)
	link.lose(kmsg.EndTxn, 1, cancel)
	frontWant(t, "commit that is lost", w.Transact(brief, txAppend(ctx, "t", "a")), front.ErrUnknownOutcome)
	brief, cancel = context.WithCancel(ctx)
	outage.Store(&cancel)
	frontWant(t, "transaction in the outage", w.Transact(brief, txAppend(ctx, "t", "b")), front.ErrUnavailable)
	frontWant(t, "transaction after it", w.Transact(ctx, txAppend(ctx, "t", "c")), nil)
	frontWantValues(t, c, "t", "a", "c")
}

// The HTTP API responds with the error of a step, and its client is to repeat the request.
func TestFrontOwnTransactionIsNeverFenced(t *testing.T) {
	ctx, n := frontContext(t), start(t, frontConfig)
	c := n.Front().As(front.Identity{Owner: true, Reserved: true})
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	for name, last := range map[string]func(*front.Tx) error{
		"append":  txAppend(ctx, "t", "late"),
		"advance": func(tx *front.Tx) error { return tx.Advance(ctx, "g", offsetIn("t", -1), offsetIn("t", 1)) },
		"commit":  nil,
	} {
		frontWant(t, name, c.Transact(ctx, func(tx *front.Tx) error {
			frontWant(t, "first step", txAppend(ctx, "t", "aborted")(tx), nil)
			_, err := c.Writer(ctx, fmt.Sprint(front.ReservedIDs, n.nodeID, ".0"), time.Minute) // aborts, as the timeout does
			if err == nil && last != nil {
				frontWant(t, name+" itself", last(tx), front.ErrUnavailable)
			}
			return err
		}), front.ErrUnavailable)
	}
	frontWant(t, "the repeat", c.Transact(ctx, txAppend(ctx, "t", "a")), nil)
	frontWantValues(t, c, "t", "a")
}

func offsetIn(topic string, offset int64) front.Position {
	return front.Position{Topic: topic, Offset: offset}
}

func TestFrontFencing(t *testing.T) {
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, _ *lossyLink) {
		old, err := c.Writer(ctx, "w", time.Minute)
		frontWant(t, "writer", err, nil)
		var successor *front.Writer
		frontWant(t, "the old writer's commit", old.Transact(ctx, func(tx *front.Tx) error {
			frontWant(t, "append", txAppend(ctx, "t", "old")(tx), nil)
			successor, err = c.Writer(ctx, "w", time.Minute)
			return err
		}), front.ErrFenced)
		frontWant(t, "the successor", successor.Transact(ctx, func(tx *front.Tx) error {
			frontWant(t, "append", txAppend(ctx, "t", "new")(tx), nil)
			frontWant(t, "the old writer again", old.Transact(ctx, txAppend(ctx, "t", "old")), front.ErrFenced)
			return nil
		}), nil)
		frontWantValues(t, c, "t", "first", "new")
	})
}

func TestFrontTwoWorkersWithOneFrom(t *testing.T) {
	onNodeAndTrio(t, func(t *testing.T, ctx context.Context, c front.Caller, _ *lossyLink) {
		const steps = 6
		ended := make(chan error)
		for n := range 2 {
			go func() {
				w, err := c.Writer(ctx, fmt.Sprint("worker", n), time.Minute)
				for from := int64(-1); err == nil && from < steps-1; from++ {
					err = w.Transact(ctx, func(tx *front.Tx) error {
						return errors.Join(txAppend(ctx, "t", fmt.Sprint(from+1))(tx),
							tx.Advance(ctx, "g", offsetIn("t", from), offsetIn("t", from+1)))
					})
					if moved, ok := errors.AsType[*front.Error](err); ok && errors.Is(err, front.ErrMoved) && moved.Actual > from {
						err = nil
					}
				}
				ended <- err
			}()
		}
		frontWant(t, "workers", errors.Join(<-ended, <-ended), nil)
		frontWantValues(t, c, "t", "first", "0", "1", "2", "3", "4", "5")
	})
}

func TestFrontWriterOutlivesATimeout(t *testing.T) {
	ctx, c := frontContext(t), start(t, frontConfig).Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	w, err := c.Writer(ctx, "w", 500*time.Millisecond)
	frontWant(t, "writer", err, nil)
	frontWant(t, "the slow transaction", w.Transact(ctx, func(tx *front.Tx) error {
		err := txAppend(ctx, "t", "slow")(tx)
		frontWantValues(t, c, "t")
		return err
	}), front.ErrFenced)
	for err = front.ErrFenced; errors.Is(err, front.ErrFenced) && ctx.Err() == nil; { // a busy machine is as slow
		err = w.Transact(ctx, txAppend(ctx, "t", "quick"))
	}
	frontWantValues(t, c, "t", "quick")
}

// A commit that meets the abort of its transaction by somebody else has certainly not happened.
func TestFrontCommitDuringAnAbortIsFenced(t *testing.T) {
	faults := vfs.Inject(vfs.NewMem())
	n := open(t, func(c *Config) { frontConfig(c); c.Store.FS, c.Store.WAL = faults, true })
	committed, endTxn := make(chan struct{}), n.routes[wire.KeyEndTxn]
	signal := sync.OnceFunc(func() { close(committed) })
	endTxn.handle = func(r *api.Request) kmsg.Response {
		defer signal()
		return n.coordAPI.EndTxn(r)
	}
	n.routes[wire.KeyEndTxn] = endTxn
	n.serve()
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, nil), nil)
	w, err := c.Writer(ctx, "w", time.Minute)
	frontWant(t, "writer", err, nil)
	aborting, replaced := make(chan struct{}), make(chan error, 1)
	frontWant(t, "the transaction", w.Transact(ctx, func(tx *front.Tx) error {
		frontWant(t, "append", txAppend(ctx, "t", "old")(tx), nil)
		faults.Add(vfs.Rule{Op: "datasync", Match: "*.ring", Nth: 1, Do: func() {
			close(aborting)
			select {
			case <-committed:
			case <-ctx.Done():
			}
		}})
		go func() {
			_, err := c.Writer(ctx, "w", time.Minute)
			replaced <- err
		}()
		select {
		case <-aborting:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}), front.ErrFenced)
	frontWant(t, "the next writer", <-replaced, nil)
	frontWantValues(t, c, "t")
}

func TestFrontPendingWithoutWaiting(t *testing.T) {
	ctx, c := frontContext(t), start(t, frontConfig).Front().As(front.Owner)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 2, frontWindow), nil)
	both := append(idRecords("a"), front.Record{Partition: new(int32(1))})
	frontWant(t, "transaction", c.Transact(ctx, func(tx *front.Tx) error {
		_, err := tx.Append(ctx, "t", idRecords("a"), front.AppendOptions{})
		frontWant(t, "append", err, nil)
		got, err := c.Append(ctx, "t", both, front.AppendOptions{NoWait: true, FirstAlone: true})
		frontWant(t, "the same id", err, front.ErrPending)
		frontWant(t, "the record behind it", got[1].Err, front.ErrPending)
		return nil
	}), nil)
	if b, err := c.Bounds(ctx, "t"); err != nil || b[1].End != 0 {
		t.Errorf("bounds %v, %v", b, err)
	}
}

func TestFrontRouteIsOutOfDate(t *testing.T) {
	n := start(t, frontConfig)
	ctx, c := frontContext(t), n.Front().As(front.Owner)
	other, _ := connectLossy(t, func(addr string) string { return addr }, n.addr)
	frontWant(t, "create", c.EnsureTopic(ctx, "t", 1, frontWindow), nil)
	frontWant(t, "append", frontAppend(ctx, c, "t", idRecords("a")), nil)
	page, err := c.Read(ctx, offsetIn("t", 0), front.ReadOptions{})
	frontWant(t, "read", err, nil)

	frontWant(t, "window off", other.EnsureTopic(ctx, "t", 1, map[string]string{"sekali.dedup.window.ms": "0"}), nil)
	frontWant(t, "an id without a window", frontAppend(ctx, c, "t", idRecords("b")), front.ErrDedupOff)
	frontWant(t, "append", frontAppend(ctx, c, "t", plainRecords("c")), nil)

	_, err = other.Request(ctx, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}, TimeoutMillis: 10_000})
	frontWant(t, "delete", err, nil)
	frontWant(t, "create again", other.EnsureTopic(ctx, "t", 1, nil), nil)
	frontWant(t, "append to the new topic", frontAppend(ctx, c, "t", plainRecords("d")), nil)
	_, err = c.Read(ctx, page.Next, front.ReadOptions{TopicID: page.TopicID})
	frontWant(t, "read on", err, front.ErrRecreated)
	frontWantValues(t, c, "t", "d")
}

func TestFrontActsAsItsCaller(t *testing.T) {
	s := startSecure(t, nil)
	ctx, owner := frontContext(t), s.Front().As(front.Owner)
	alice := s.Front().As(front.Identity{Principal: "User:alice"})
	bob := s.Front().As(front.Identity{Principal: "User:bob"})
	frontWant(t, "create", errors.Join(owner.EnsureTopic(ctx, "t", 1, nil), owner.EnsureTopic(ctx, "u", 1, nil)), nil)
	s.allow("alice", auth.Write, auth.Topic, "t")
	frontWant(t, "alice writes", frontAppend(ctx, alice, "t", plainRecords("a")), nil)

	// The topic's description is cached now, and must tell bob nothing.
	frontWant(t, "bob writes", frontAppend(ctx, bob, "t", plainRecords("b")), front.ErrDenied)
	frontWant(t, "bob writes an id", frontAppend(ctx, bob, "t", idRecords("b")), front.ErrDenied)
	_, err := bob.Read(ctx, front.Position{Topic: "t", Partition: 7}, front.ReadOptions{})
	frontWant(t, "bob reads no partition", err, front.ErrDenied)
	_, err = alice.Read(ctx, offsetIn("t", 0), front.ReadOptions{})
	frontWant(t, "alice reads", err, front.ErrDenied)
	frontWant(t, "alice commits", alice.Commit(ctx, "g", []front.Position{offsetIn("t", 1)}), front.ErrDenied)

	frontWant(t, "alice's transaction", alice.Transact(ctx, func(tx *front.Tx) error {
		return errors.Join(txAppend(ctx, "t", "c")(tx), txAppend(ctx, "u", "receipt")(tx.As(front.Owner)))
	}), nil)
	frontWant(t, "alice's transaction on u", alice.Transact(ctx, txAppend(ctx, "u", "d")), front.ErrDenied)
	frontWantValues(t, owner, "t", "a", "c")
	frontWantValues(t, owner, "u", "receipt")
}

func TestReservedIDsAreNotForClients(t *testing.T) {
	ctx, c := frontContext(t), start(t, frontConfig).Front().As(front.Owner)
	_, err := c.Writer(ctx, front.ReservedIDs+"1.0", time.Minute)
	frontWant(t, "writer", err, front.ErrDenied)
	_, _, err = c.TwoPhase().Recover(ctx, front.ReservedIDs+"1.0")
	frontWant(t, "recover", err, kerr.TransactionalIDAuthorizationFailed)
}

func TestFrontLogsIn(t *testing.T) {
	s := startSecure(t, nil)
	ctx, trust := frontContext(t), &tls.Config{RootCAs: s.ca.pool()}
	frontWant(t, "create", s.Front().As(front.Owner).EnsureTopic(ctx, "t", 1, nil), nil)
	s.allow("alice", auth.Write, auth.Topic, "t")
	for _, c := range []struct {
		listener string
		remote   front.Remote
		want     string
	}{
		{"SASL_SSL", front.Remote{TLS: trust, User: "alice", Password: "alice"}, ""},
		{"SASL_SSL", front.Remote{TLS: trust, User: "alice", Password: "alice", Mechanism: "SCRAM-SHA-512"}, ""},
		{"SASL_PLAINTEXT", front.Remote{User: "alice", Password: "alice", Mechanism: "PLAIN"}, ""},
		{"SASL_SSL", front.Remote{TLS: trust, User: "bob", Password: "bob"}, "access denied"},
		{"SASL_SSL", front.Remote{TLS: trust, User: "alice", Password: "wrong"}, "Authentication failed"},
		{"SASL_SSL", front.Remote{TLS: new(tls.Config), User: "alice", Password: "alice"}, "certificate"},
		{"SASL_PLAINTEXT", front.Remote{}, "a user and a password"},
		{"SSL", front.Remote{}, "TLS"},
		{"PLAINTEXT", front.Remote{User: "alice", Password: "alice"}, "has no login"},
	} {
		c.remote.Addrs = []string{s.at(c.listener)}
		client, err := front.Connect(ctx, c.remote)
		if err == nil {
			err = frontAppend(ctx, client.As(front.Owner), "t", plainRecords("a"))
			client.Close()
		}
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s as %q: %v, want %q", c.listener, c.remote.User, err, c.want)
		}
	}
}
