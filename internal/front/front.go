package front

import (
	"context"
	"net"
	"runtime"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/clock"
)

// ReservedIDs begins the transactional ids of a node's own transactions.
const ReservedIDs = "__sekali.front."

// Identity is on whose behalf a connection in memory is made.
type Identity struct {
	Principal, Host string // as in ACLs
	Listener        string // the HTTP listener that took the call, for the audit log
	Mechanism       string // of its login, likewise
	Owner           bool   // the process itself, to which no ACL applies
	Reserved        bool   // it may use ReservedIDs
}

// Owner is the process that runs the node.
var Owner = Identity{Owner: true}

// Header is one header of a record.
type Header struct {
	Name  string
	Value []byte
}

// Record is a record to append.
type Record struct {
	ID         string
	Key, Value []byte
	Headers    []Header
	Time       time.Time // zero: now
	Partition  *int32
}

// Position is an offset in a partition.
type Position struct {
	Topic     string
	Partition int32
	Offset    int64
}

// Result is what became of one record. A duplicate has the position of its original, a failure the offset -1.
type Result struct {
	Position
	Duplicate bool // it was dropped for its id
	Conflict  bool // of a Duplicate: the original has another key or value
	Err       error
}

// Stored is a record that was read.
type Stored struct {
	Record
	At    Position
	Bytes int // as ReadOptions.MaxBytes counts them
}

// Client holds the connections and producers that its Callers share. Its methods may be called from any goroutine.
type Client struct {
	clk    clock.Clock
	local  *Local // nil with remote
	remote *Remote
	format *kmsg.RequestFormatter
	closed chan struct{}

	conns     connPool
	producers *lender[producer]
	writers   *lender[Writer]
	lanes     lanes
	drains    drains
	throttles throttles
	waits     queueWaits
	queues    knownQueues
	running   running
	// decoding holds an element for each bounded read that decodes a response. A record shows its size only once it is
	// decoded, so no more of them do that at once than can run.
	decoding chan struct{}

	mu           sync.Mutex
	seeds        []string // where to ask for metadata; the first is tried next
	nodes        map[int32]string
	listing      listing
	topics       map[string]*route
	coordinators map[coordinatorKey]string
}

// Local describes the node in this process.
type Local struct {
	Node  int32
	Addr  string // for Dial
	Clock clock.Clock
	// Dial connects to the node that Metadata lists under addr. It returns ErrClosed once the own node stops.
	Dial func(addr string, as Identity) (net.Conn, error)
	// Direct, if set, returns a topic for the calls of Owner, or nil if they have to send requests.
	Direct func(topic string) DirectTopic
	// QuotaVersion rises with each change of the quotas, and is 0 while there has been none.
	QuotaVersion func() uint64
	// Unfit, unless nil, returns why callers should turn to another node at once, or nil. It ends all retries.
	Unfit func() error
}

// New returns the client of a node in this process. It connects on first use.
func New(l Local) *Client {
	c := newClient(l.Clock, clientID, []string{l.Addr})
	c.local = &l
	return c
}

func newClient(clk clock.Clock, id string, seeds []string) *Client {
	return &Client{
		clk: clk, seeds: seeds, closed: make(chan struct{}), decoding: make(chan struct{}, runtime.GOMAXPROCS(0)),
		format:    kmsg.NewRequestFormatter(kmsg.FormatterClientID(id)),
		producers: newLender[producer](), writers: newLender[Writer](), lanes: lanes{last: map[lane]*group{}},
		nodes: map[int32]string{}, topics: map[string]*route{}, coordinators: map[coordinatorKey]string{},
	}
}

// Close ends all connections. Calls that are under way, and later ones, fail with ErrClosed.
func (c *Client) Close() {
	c.mu.Lock()
	if !c.isClosed() {
		close(c.closed)
	}
	c.mu.Unlock()
	c.conns.close()
}

func (c *Client) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

// Caller is a Client that acts as somebody.
type Caller struct {
	c  *Client
	as Identity

	confirmed bool // see Confirmed
}

// As returns a caller with an identity. A client from Connect is always who it logged in as.
func (c *Client) As(id Identity) Caller {
	if c.local == nil {
		id = Identity{}
	}
	return Caller{c: c, as: id}
}

// Confirmed returns a caller that learns a partition's offsets only once the followers have confirmed its leader. One
// that was replaced unknowingly could name an old end. A node of 0.8.0 or earlier responds without that.
func (c Caller) Confirmed() Caller {
	c.confirmed = true
	return c
}

// The pause between two attempts doubles from the first to the last.
const (
	pauseFirst = 2 * time.Millisecond
	pauseLast  = 250 * time.Millisecond
)

// retry calls attempt until it returns nil or an error that is not retriable, or until ctx or the client ends or its
// node is unfit. Then the error is the last attempt's, with that cause.
func (c *Client) retry(ctx context.Context, attempt func() *Error) *Error {
	if err := c.ended(ctx); err != nil {
		return err
	}

	var last *Error
	for pause := pauseFirst; ; pause = min(2*pause, pauseLast) {
		err := attempt()
		if err == nil || !err.retriable {
			return err
		}
		if last == nil || ctx.Err() == nil { // an attempt that ctx cut short says less than the one before
			last = err
		}

		c.sleep(ctx, pause)
		if c.isClosed() {
			return c.ended(ctx)
		}
		if ctx.Err() != nil {
			return last.because(ctx.Err())
		}
		if why := c.unfit(); why != nil {
			return last.because(why)
		}
	}
}

func (c *Client) unfit() error {
	if c.local == nil || c.local.Unfit == nil {
		return nil
	}
	return c.local.Unfit()
}

func (c *Client) sleep(ctx context.Context, d time.Duration) {
	over := make(chan struct{})
	defer c.clk.AfterFunc(d, func() { close(over) }).Stop()
	select {
	case <-over:
	case <-ctx.Done():
	case <-c.closed:
	}
}

// ended returns why nothing more may be tried, or nil.
func (c *Client) ended(ctx context.Context) *Error {
	switch {
	case c.isClosed():
		return &Error{Kind: ErrClosed}
	case ctx.Err() != nil:
		return &Error{Kind: ErrUnavailable, Cause: ctx.Err()}
	}
	return nil
}

// lentMax is how many idempotent producers, and how many transactional ids, a client uses at once.
const lentMax = 64

// lender lends out lentMax things, the most recently used first, so that a quiet client uses one.
type lender[T any] struct {
	free chan struct{}
	mu   sync.Mutex
	idle []*loan[T]
}

type loan[T any] struct {
	n    int
	item *T // nil until the borrower makes it
}

func newLender[T any]() *lender[T] {
	l := &lender[T]{free: make(chan struct{}, lentMax)}
	for n := lentMax - 1; n >= 0; n-- {
		l.giveBack(&loan[T]{n: n})
	}
	return l
}

func (l *lender[T]) borrow(ctx context.Context, c *Client) (*loan[T], *Error) {
	select {
	case <-l.free:
	case <-ctx.Done():
		return nil, c.ended(ctx)
	case <-c.closed:
		return nil, c.ended(ctx)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	lent := l.idle[len(l.idle)-1]
	l.idle = l.idle[:len(l.idle)-1]
	return lent, nil
}

func (l *lender[T]) giveBack(lent *loan[T]) {
	l.mu.Lock()
	l.idle = append(l.idle, lent)
	l.mu.Unlock()
	l.free <- struct{}{}
}
