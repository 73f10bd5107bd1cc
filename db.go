package sekali

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"

	"sekali/internal/clock"
	"sekali/internal/front"
)

// DB is a node in this process, or a connection to a daemon or a cluster. Any number of goroutines may use it at once;
// their appends share flushes.
type DB struct {
	client *front.Client
	caller front.Caller
	close  func() error
	log    *slog.Logger
	ages   *ageWarner
	backup func(context.Context, string) error // nil after Connect
}

func newDB(c *front.Client, log *slog.Logger, stop func() error) *DB {
	leave := sync.OnceValue(func() error {
		c.As(front.Owner).AbortRunning()
		c.As(front.Owner).Leave()
		return errors.Join(stop(), dropped(c))
	})
	return &DB{client: c, caller: c.As(front.Owner), close: leave, log: log,
		ages: &ageWarner{caller: c.As(front.Owner), log: log, clk: clock.Real()}}
}

// ConnectOptions are the options of [Connect]. The zero value suits a PLAINTEXT listener.
type ConnectOptions struct {
	// TLS, if set, secures every connection. An empty ServerName stands for the host that is dialed.
	TLS *tls.Config

	// User and Password, if set, log in with SASL.
	User, Password string

	// Mechanism is SCRAM-SHA-256, which is the default, SCRAM-SHA-512 or PLAIN.
	Mechanism string

	// ClientID names the program in quotas, in the console and in the broker's log. The default is sekali-front.
	ClientID string

	// Log receives warnings, such as that of a [Record.Time] past the retention. If it is nil, they go to [slog.Default].
	Log *slog.Logger

	// OAuth, if set, logs in with tokens, in place of User and Password.
	OAuth *OAuth
}

// Connect reaches a daemon or a cluster through any of its Kafka listeners' addresses, each HOST:PORT. It fails if none
// responds, if the login is rejected, or if the broker is too old, or no sekali, and would ignore this package's
// conditions. Later it reconnects by itself, also to nodes that addrs does not name.
func Connect(ctx context.Context, addrs []string, o ConnectOptions) (*DB, error) {
	r := front.Remote{Addrs: addrs, TLS: o.TLS, User: o.User, Password: o.Password,
		Mechanism: o.Mechanism, ClientID: o.ClientID}
	if o.OAuth != nil {
		var err error
		r.Tokens, err = o.OAuth.source()
		if err != nil {
			return nil, err
		}
	}

	c, err := front.Connect(ctx, r)
	if err != nil {
		return nil, err
	}
	return newDB(c, cmp.Or(o.Log, slog.Default()), func() error {
		c.Close()
		return nil
	}), nil
}

// Close ends the DB. Calls that are under way either finish or fail with [ErrClosed]; a write among them may fail with
// [ErrUnknownOutcome]. It aborts the DB's transactions that are open and not prepared. Any goroutine may call it, even
// the function of [DB.Work] or [DB.Process]. Further calls return the same result.
//
// After [Open] it returns when everything is flushed, the directory is unlocked and the ports are free, even if the
// program is starting child processes. No goroutine, file descriptor or mapped file is left.
func (db *DB) Close() error { return db.close() }

// Dial returns a connection for a Kafka client that takes a dialer, such as franz-go with kgo.Dialer(db.Dial).
//
// After [Open] the connection is in memory, every address leads to the node, and no login or ACL applies. After
// [Connect] it is a connection to addr with the DB's TLS, on which the client logs in by itself.
func (db *DB) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return db.client.Dial(ctx, network, addr)
}

// EnsureTopic creates a topic with the default number of replicas. Settings have Kafka's names, and those of message
// ids, such as sekali.dedup.window.ms. Appends and reads never create a topic. If a topic is deleted and created
// again, appends continue in the new one.
//
// A topic that exists gets the given settings and keeps its others. It may have more partitions; with fewer the error
// is [ErrConflict], since adding some would send keys elsewhere.
func (db *DB) EnsureTopic(ctx context.Context, name string, partitions int32, settings map[string]string) error {
	return db.caller.EnsureTopic(ctx, name, partitions, settings)
}

// Append stores records and returns when they are durable, on a cluster when they are replicated. The DB's own retries
// never store a record twice: they end with [ErrUnknownOutcome] after an hour, before the broker forgets the producer.
// The broker's producer.id.expiration.ms must therefore exceed an hour, or else the longest deadline of a call. Append
// keeps nothing of rs.
//
// The records for one partition are stored in order, all or none, and must fit the topic's max.message.bytes together.
// Partitions succeed or fail each by itself: there is one result for each record, and the error is the first of theirs.
// A record whose ID is in another writer's open transaction waits for the end of that.
//
// Concurrent calls of up to 8 KiB for a partition share a batch. Each still has its own results and its own context,
// but sharing has three consequences:
//
//   - The batch is retried while any of its calls waits, so it may be stored after this call has returned.
//   - If a retry is rejected, all its calls get ErrUnknownOutcome, since the first attempt may have been stored.
//   - If one record waits for an open transaction that has its ID, all the calls wait.
func (db *DB) Append(ctx context.Context, topic string, rs ...Record) ([]Result, error) {
	var few [fewRecords]front.Record
	records := appendFront(few[:0], rs)
	got, err := db.caller.Append(ctx, topic, records, front.AppendOptions{})
	db.ages.check(ctx, topic, records, got)
	return resultsOf(topic, len(rs), got, err)
}

// AppendAt is [DB.Append] to one partition, only if its log ends at that offset; else the error is [ErrMoved]. Pass the
// Next of a [Page] that reached the end: transaction markers and dropped duplicates take offsets too. If an open
// transaction keeps readers from that offset, AppendAt first waits for its end, or fails with [ErrPending].
//
// A repeat succeeds if all its records have IDs and are duplicates. Without IDs the repeat of a call that did store
// gets ErrMoved. A call that is rejected after one of its own attempts got no response returns [ErrUnknownOutcome].
func (db *DB) AppendAt(ctx context.Context, end Position, rs ...Record) ([]Result, error) {
	records := toFront(rs)
	got, err := db.caller.Append(ctx, end.Topic, records, front.AppendOptions{Expect: (*front.Position)(&end)})
	db.ages.check(ctx, end.Topic, records, got)
	return resultsOf(end.Topic, len(rs), got, err)
}
