// Package serve is the part of share groups that runs at a partition's leader. It keeps sessions, outlines logs for the
// group's coordinator, reads what that has granted, and parks fetches that got nothing. It has no sockets, and nothing
// that it holds needs to survive a crash: the coordinator has the locks.
package serve

import (
	"bytes"
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/share/excerpt"
	"sekali/internal/storage/plog"
)

const (
	// callWait is how long a request waits for one reply of the coordinator, closeWait how long Close does.
	callWait  = 10 * time.Second
	closeWait = 250 * time.Millisecond
)

// Log is a partition under one leader epoch, with its tiered part. Its methods are those of plog.Log.
type Log interface {
	// Leads reports whether the epoch still lasts. Only then is what was read before it of that epoch (Q6).
	Leads() bool
	Offsets() plog.Offsets
	// Read waits for the bucket until ctx ends, and then returns its error; the download goes on. It serves what is at
	// hand even if ctx has ended.
	Read(ctx context.Context, in plog.ReadIn, out *plog.Fetch) error
	OffsetForTime(ctx context.Context, ms int64) (int64, error)
	EpochEnd(ctx context.Context, epoch int32) (int64, error)
	AfterReadable(above int64, committed bool, w *plog.Waiter) (cancel func())
}

// Led is a partition that this node leads.
type Led struct {
	Topic    string
	Epoch    int32
	Log      Log
	Settled  bool // its high watermark is at least what any earlier leader has shown
	Mirrored bool // it is a mirror's copy, so only the source knows which records are done

	Compacted share.Compacted
}

// grants reports whether records may be acquired.
func (l *Led) grants() bool { return l.Settled && !l.Mirrored }

// Config is what New needs.
type Config struct {
	Node        int32
	Clock       clock.Clock
	SessionsMax int
	// Lead returns a partition, or an error code unless this node leads it.
	Lead func(Key) (Led, int16)
	// Call takes a call to its group's coordinator, at most once. It does not block, and neither does done.
	Call func(call share.Call, done func(share.Reply))
	// CodeOf returns the error code for a failure of a Log.
	CodeOf func(error) int16
	// Warn logs why a session waits, and limits its own rate.
	Warn func(msg string, args ...any)
	// Stopped is closed when the node begins to stop, from when on the end of a connection is not its client's fault.
	Stopped <-chan struct{}
}

// Key names a partition as requests do.
type Key struct {
	Topic     [16]byte
	Partition int32
}

func (k Key) compare(o Key) int {
	return cmp.Or(bytes.Compare(k.Topic[:], o.Topic[:]), cmp.Compare(k.Partition, o.Partition))
}

// Request is a ShareFetch or a ShareAcknowledge.
type Request struct {
	Group   string
	Session bool // otherwise Member, Epoch and Forget do not count, and acknowledgements carry their receipts
	Member  string
	Epoch   int32
	Worker  share.Worker // without a session
	Renews  bool         // acknowledgements may renew locks
	Parts   []Asked
	// MayRead is asked for each topic whenever it is about to be used.
	MayRead func(topic [16]byte) bool

	Fetch                bool // it is a ShareFetch; only then do the fields below count
	Forget               []Key
	MaxRecords, MaxBytes int32
	Exact                bool
	Load                 share.Load   // without a session
	Ticket               share.Ticket // likewise
	Wait                 time.Duration
	// Reserve waits for the memory of a response with records, which is held until that has left or cancel is called.
	Reserve func(context.Context) (cancel func(), _ error)
	// Charge, if set, reports whether so many bytes may be sent. If not, the response has no records.
	Charge func(bytes int) bool
}

// Asked is a partition of a Request.
type Asked struct {
	Key
	Acks []Acks
	Lost []share.Ticket // of a fetch without a session
}

// Acks acknowledges adjacent offsets. In a session, Count and Incarnation do not count.
type Acks struct {
	share.Span
	Incarnation  int64
	Types        []int8 // one for all offsets, or in a session one for each
	share.Remark        // without a session
}

// Response is the outcome of a Request.
type Response struct {
	Err    *kerr.Error
	Reason string // of Err, where the code does not say it
	LockMs int32
	Ready  bool     // of a fetch for no records without a session: some could be granted
	Parts  []Result // ordered; those that the request names, and others that have records or an error
}

// Result is a partition of a Response.
type Result struct {
	Key
	Code, AckCode int16
	Records       []byte // batches, or excerpts of them
	Acquired      []share.Span
	Incarnation   int64
	Last          share.Last
}

// Leader serves the share groups of the partitions that one node leads. Any goroutine may call it.
type Leader struct {
	c      Config
	closed chan struct{}  // nobody waits for a coordinator any longer
	ending sync.WaitGroup // sessions that have yet to give their records back

	excerpts *excerpt.Cache

	mu           sync.Mutex // also for sessions and cursors
	closing      bool
	sessions     map[sessionKey]*session
	sessionParts int
	cursors      map[cursorKey]*cursor
	swept        time.Duration // when idle cursors were last removed
	lastSerial   uint64        // orders fetches and grants
}

// New returns a leader without sessions.
func New(c Config) *Leader {
	return &Leader{c: c, closed: make(chan struct{}), sessions: map[sessionKey]*session{},
		cursors: map[cursorKey]*cursor{}, excerpts: excerpt.NewCache(c.Clock)}
}

// Serve returns when the request's acknowledgements and grants are committed, or its wait is over. conn ends with the
// client's connection, and ends a session that the request has opened.
func (l *Leader) Serve(conn context.Context, req *Request) Response {
	if reason := req.fault(); reason != "" {
		return Response{Err: kerr.InvalidRequest, Reason: reason}
	}
	if req.Worker.Leaves {
		return Response{Err: kerr.TypedErrorForCode(l.call(share.Call{Group: req.Group, Worker: req.Worker}).Code)}
	}

	ctx, cancel := context.WithCancel(conn)
	defer cancel()

	x := &exchange{Leader: l, req: req, began: l.c.Clock.Mono(), woken: make(chan struct{}, 1)}
	if err := x.begin(conn, cancel); err != nil {
		if err == kerr.ShareSessionLimitReached { // clients ask again at once
			clock.SleepUnless(l.c.Clock, req.Wait, ctx.Done())
		}
		return Response{Err: err}
	}
	defer x.leave()

	x.run(ctx)
	if req.Session && req.Epoch == finalEpoch {
		l.end(x.session, nil)
	}
	return x.response()
}

// Close ends all sessions and waits briefly until their records are available again. It is called once.
func (l *Leader) Close() {
	l.mu.Lock()
	l.closing = true
	for _, s := range l.sessions {
		go l.end(s, nil)
	}
	l.mu.Unlock()

	giveUp := sync.OnceFunc(func() { close(l.closed) })
	defer l.c.Clock.AfterFunc(closeWait, giveUp).Stop()
	l.ending.Wait()
	giveUp()
}

// call waits for the coordinator's reply. What a reply grants after the wait is over goes back unsent.
func (l *Leader) call(call share.Call) share.Reply {
	// Whichever comes first counts: the reply, the timeout or Close.
	var once sync.Once
	replies := make(chan share.Reply, 1)
	settle := func(r share.Reply) (first bool) {
		once.Do(func() {
			first = true
			replies <- r
		})
		return first
	}
	giveUp := func() { settle(share.Reply{Code: kerr.CoordinatorNotAvailable.Code}) }
	defer l.c.Clock.AfterFunc(callWait, giveUp).Stop()

	call.Node = l.c.Node
	l.c.Call(call, func(r share.Reply) {
		if settle(r) {
			return
		}

		back := share.Call{Group: call.Group, Node: call.Node, Session: call.Session}
		for i, p := range r.Parts {
			addAcks(&back, call.Parts[i].TP, call.Parts[i].LeaderEpoch, acksOf(p.Grants, p.Incarnation, share.Unsent))
		}
		if len(back.Parts) > 0 {
			l.c.Call(back, func(share.Reply) {})
		}
	})

	select {
	case r := <-replies:
		return r
	case <-l.closed:
		giveUp()
		return <-replies
	}
}

func acksOf(spans []share.Span, incarnation int64, t share.AckType) (acks []share.Ack) {
	for _, s := range spans {
		acks = append(acks, share.Ack{Span: s, Incarnation: incarnation, Type: t})
	}
	return acks
}

func addAcks(call *share.Call, tp share.TP, epoch int32, acks []share.Ack) {
	if len(acks) > 0 {
		call.Parts = append(call.Parts, share.Part{TP: tp, LeaderEpoch: epoch, Acks: acks})
	}
}
