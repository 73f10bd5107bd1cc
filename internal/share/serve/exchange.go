package serve

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/internal/clock"
	"sekali/internal/share"
	"sekali/internal/storage/plog"
)

const (
	// recallEvery is how often a parked fetch asks again: a change of coordinator loses its notices.
	recallEvery = time.Second
	// awayPause lies between two calls while the coordinator is away.
	awayPause = 50 * time.Millisecond
	// failurePause delays a response that has a storage error and no records.
	failurePause = 200 * time.Millisecond
	// ackPatience is how long a session's acknowledgements are repeated meanwhile. Clients do not repeat them, so their
	// records would be delivered again. It outlasts the failover after a crash.
	ackPatience = 2 * time.Second
	// callsMax bounds the calls in a row that deliver nothing, as over a long aborted transaction.
	callsMax = 64
)

// exchange is one request while it is served.
type exchange struct {
	*Leader
	req     *Request
	session *session // nil: none
	serial  uint64
	began   time.Duration
	parts   []*part
	woken   chan struct{}
	patient bool // outlines wait for downloads
	resp    Response
}

// part is one partition of an exchange.
type part struct {
	Result
	of           *exchange
	named, fetch bool
	acks         []Acks         // nil once they have their outcome
	lost         []share.Ticket // nil once the coordinator has them
	unsure       bool           // a call with them has failed, and may have applied them
	waits        int            // calls in which it lacked a download

	// As of the latest call.
	led     Led
	offsets plog.Offsets
	hint    hint
	notices uint64
	users   int
	served  uint64
	unread  error // why the coordinator did not get its outline or answer

	inStreak bool
	leftOut  bool // of the call, for another's streak

	cursor *cursor
	turn   bool // it was woken for this partition; under Leader.mu
}

func (p *part) tp() share.TP {
	return share.TP{Topic: p.led.Topic, ID: p.Topic, Partition: p.Partition}
}

// limit is the offset below which the group may read.
func (p *part) limit() int64 {
	if p.hint.committed {
		return p.offsets.Stable
	}
	return p.offsets.High
}

// dry reports that the request waits for records without acquiring them.
func (x *exchange) dry() bool { return x.req.Fetch && !x.req.Session && x.req.MaxRecords <= 0 }

// begin lists the partitions of the request and of its session. interrupt ends the request's waits.
func (x *exchange) begin(conn context.Context, interrupt func()) (err *kerr.Error) {
	req, byKey := x.req, map[Key]*part{}
	partOf := func(k Key) *part {
		if byKey[k] == nil {
			byKey[k] = &part{Result: Result{Key: k}, of: x}
			x.parts = append(x.parts, byKey[k])
		}
		return byKey[k]
	}

	for _, a := range req.Parts {
		p := partOf(a.Key)
		p.named = true
		p.fetch = req.Fetch && !req.Session
		p.acks = append(p.acks, a.Acks...)
		p.lost = a.Lost
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.lastSerial++
	x.serial = x.lastSerial

	if !req.Session {
		return nil
	}

	x.session, err = x.advance(conn, req)
	if err != nil || !req.Fetch {
		return err
	}

	x.session.interrupt() // its client has given that fetch up
	x.session.interrupt = interrupt
	if req.MaxRecords > 0 && req.Epoch != finalEpoch {
		for k := range x.session.parts {
			partOf(k).fetch = true
		}
	}
	return nil
}

// step is what follows a call. Of several, the highest holds.
type step int

const (
	wait    step = iota // nothing can be granted
	pause               // the coordinator or the partition is not ready
	again               // another call may get records
	respond             // with records or errors
)

// run calls the coordinator until there is something to respond, or the request's wait is over. Between two calls it
// pauses if the coordinator or a partition is not ready, and parks if nothing can be granted.
func (x *exchange) run(ctx context.Context) {
	for calls := 1; ; calls++ {
		next := x.callOnce(ctx)
		spent := x.c.Clock.Mono() - x.began
		left := x.req.Wait - spent

		switch {
		case next == respond && x.onlyFailed(): // clients ask again at once
			clock.SleepUnless(x.c.Clock, min(left, failurePause), ctx.Done())
			return
		case next == respond || ctx.Err() != nil:
			return
		case next == again:
			if calls >= callsMax {
				return
			}
		case next == pause && x.session == nil:
			x.resp.Err = kerr.CoordinatorNotAvailable
			return
		case next == pause:
			if slices.ContainsFunc(x.parts, func(p *part) bool { return p.acks != nil }) {
				left = ackPatience - spent
			}
			if left <= 0 || !clock.SleepUnless(x.c.Clock, min(left, awayPause), ctx.Done()) {
				return
			}
		default:
			if left <= 0 {
				return
			}

			changed := x.park(ctx, min(left, recallEvery))
			waitedOut := !changed && left <= recallEvery
			if waitedOut || ctx.Err() != nil {
				return
			}
			calls = 0
		}
	}
}

func (x *exchange) acquired() bool {
	return slices.ContainsFunc(x.parts, func(p *part) bool { return len(p.Acquired) > 0 })
}

// onlyFailed reports that the response has a storage error and nothing that its client waits for.
func (x *exchange) onlyFailed() bool {
	return !x.acquired() && !x.resp.Ready &&
		slices.ContainsFunc(x.parts, func(p *part) bool { return p.Code == kerr.KafkaStorageError.Code })
}

// callOnce makes one call, and reads what that has granted.
func (x *exchange) callOnce(ctx context.Context) step {
	next := x.resolve()
	if x.resp.Err != nil {
		return respond
	}

	call, called := x.prepare(ctx)
	if slices.ContainsFunc(x.parts, func(p *part) bool { return p.Code != 0 }) {
		next = respond
	}
	if slices.ContainsFunc(x.parts, func(p *part) bool { return p.leftOut }) {
		next = max(next, again) // unless the streak has records
	}
	if len(called) == 0 {
		return next
	}

	reply := x.call(call)
	if reply.Code != 0 {
		if err := kerr.TypedErrorForCode(reply.Code); !err.Retriable {
			x.resp.Err = err
			return respond
		}
		for _, p := range called {
			p.unsure = true
		}
		return pause
	}

	x.resp.LockMs = reply.LockMs
	x.mu.Lock()
	for i, p := range called {
		next = max(next, x.note(p, &call.Parts[i], &reply.Parts[i], &reply))
	}
	x.mu.Unlock()
	return max(next, x.deliver(ctx))
}

// resolve finds each partition's log and cursor, or its error, and orders the partitions.
func (x *exchange) resolve() (next step) {
	allowed, fetches := map[[16]byte]bool{}, false
	for _, p := range x.parts {
		if !p.fetch && p.acks == nil {
			continue
		}

		var code int16
		p.led, code = x.c.Lead(p.Key)
		if code != kerr.UnknownTopicID.Code {
			if _, asked := allowed[p.Topic]; !asked {
				allowed[p.Topic] = x.req.MayRead(p.Topic)
			}
			if !allowed[p.Topic] {
				code = kerr.TopicAuthorizationFailed.Code
			}
		}

		if code != 0 {
			p.fail(code)
		} else if p.fetch {
			p.offsets = p.led.Log.Offsets()
			fetches = true
			if p.led.Mirrored {
				x.withhold(p)
			}
		}
	}

	if !fetches {
		return respond
	}

	now := x.c.Clock.Mono()
	x.mu.Lock()
	for _, p := range x.parts {
		if !p.fetch {
			continue
		}
		if !p.led.grants() {
			next = pause
		}

		if p.cursor == nil {
			p.cursor = x.use(cursorKey{x.req.Group, p.Key}, x.began)
		}
		c := p.cursor
		if x.began < c.rests {
			p.Code, p.fetch = kerr.KafkaStorageError.Code, false
		}
		p.hint, p.notices = c.hint, c.notices
		p.users, p.served = c.users, c.served
		p.inStreak = x.req.Load != share.UnknownLoad && c.streak.lasts(now)
	}
	x.mu.Unlock()

	// The call serves its parts in order.
	slices.SortFunc(x.parts, func(a, b *part) int {
		return cmp.Or(cmp.Compare(a.place(), b.place()), a.compare(b.Key))
	})
	return next
}

// withhold says why a mirror's copy yields no records. A session gets no error, since that would end a stock client.
func (x *exchange) withhold(p *part) {
	const why = "the topic belongs to a mirror, and queues get none of its records until sekali mirror switch or promote"
	if x.session == nil {
		x.resp.Err, x.resp.Reason = kerr.PolicyViolation, why
		return
	}
	x.c.Warn("a share consumer waits", "group", x.req.Group, "topic", p.led.Topic, "reason", why)
}

// fail gives what is left of a part an error.
func (p *part) fail(code int16) {
	if p.acks != nil {
		p.AckCode, p.acks = code, nil
	}
	if p.fetch {
		p.Code, p.fetch = code, false
	}
}

// prepare returns the next call, and the part that each of its partitions stands for.
func (x *exchange) prepare(ctx context.Context) (call share.Call, called []*part) {
	req := x.req
	call = share.Call{Group: req.Group, Session: req.Session, MaxRecords: max(req.MaxRecords, 0),
		MaxBytes: min(max(req.MaxBytes, 0), responseBytesMax), Exact: req.Exact, Dry: x.dry(), Worker: req.Worker,
		Load: req.Load, Ticket: req.Ticket}

	ctx, cancel := clock.WithTimeout(ctx, x.c.Clock, answerWait)
	defer cancel()
	reading, stop := clock.WithTimeout(ctx, x.c.Clock, downloadStep)
	defer stop()
	if !x.patient { // with its context ended, a read serves only what is at hand
		stop()
	}

	budget, narrow := outlineBytesMax, x.streakSuffices()
	for _, p := range x.parts {
		p.leftOut = narrow && !p.inStreak && p.acks == nil && p.lost == nil
		if p.leftOut {
			continue
		}

		out := share.Part{TP: p.tp(), LeaderEpoch: p.led.Epoch, Fetch: p.fetch && p.led.grants()}
		if p.acks != nil {
			out.Acks, p.AckCode = x.receiptsFor(p)
			if p.AckCode != 0 {
				p.acks = nil
			}
		}

		if out.Fetch {
			began := x.c.Clock.Mono()
			p.unread = p.answer(ctx, &out)
			x.rest(ctx, p, began, p.unread)
			if p.unread == nil {
				p.unread = p.outline(reading, &call, &out, &budget)
			}
			out.LogStart = p.offsets.Start
			out.Stable = p.offsets.Stable
			out.High = p.offsets.High
			out.Compacted = p.led.Compacted
			out.Lost = p.lost

			// This check follows the reads: only an epoch that still lasts vouches for what they have found (Q6).
			if !p.led.Log.Leads() {
				p.fail(kerr.NotLeaderForPartition.Code)
				continue
			}
		}

		if out.Fetch || out.Acks != nil {
			call.Parts, called = append(call.Parts, out), append(called, p)
		}
	}
	return call, called
}

// note takes a partition's reply; under mu.
func (x *exchange) note(p *part, asked *share.Part, r *share.PartReply, whole *share.Reply) step {
	if p.acks != nil {
		p.AckCode = r.AckCode
		p.acks = nil

		// A rejection is passed on only if it is final, and no earlier call may have applied the acknowledgements.
		final := r.AckCode == kerr.InvalidRecordState.Code || r.AckCode == kerr.InvalidRequest.Code
		switch {
		case r.AckCode == 0:
			x.acknowledged(p, asked.Acks)
		case p.unsure || !final:
			p.AckCode = kerr.NotLeaderForPartition.Code
		}
	}

	switch {
	case !asked.Fetch:
		return wait
	case r.Code == kerr.FencedLeaderEpoch.Code:
		p.fail(kerr.NotLeaderForPartition.Code)
		return respond
	case r.Code != 0: // the coordinator's view is behind this node's, or ahead of it
		return pause
	}

	inVain := 0
	if asked.Keyed && r.Starved {
		inVain = p.hint.inVain + 1
	}

	p.hint = hint{inVain: inVain, next: r.Next, ahead: r.Ahead, starved: r.Starved, ask: r.Ask,
		committed: whole.Committed, ordered: whole.Ordered}
	p.cursor.hint = p.hint
	p.Acquired, p.Incarnation = r.Grants, r.Incarnation
	p.Last = r.Last
	p.lost = nil

	switch {
	case len(r.Grants) > 0:
		x.lastSerial++
		p.cursor.served = x.lastSerial
		x.countGrant(p)
		return again // unless deliver finds the records
	case r.Ready:
		x.resp.Ready = true
		return respond
	case r.Ask.Kind == share.NoQuestion && (!r.Starved || r.Next >= p.limit()): // the leader has nothing more to tell
		return wait
	case errors.Is(p.unread, errDownloading) && p.waits < downloadSteps:
		p.waits++
		x.patient = true
		return again
	}
	return x.failed(p, p.unread)
}

// response lists the partitions that have something to report.
func (x *exchange) response() Response {
	if x.resp.Err != nil {
		return Response{Err: x.resp.Err, Reason: x.resp.Reason}
	}

	for _, p := range x.parts {
		if p.acks != nil { // Java's client throws at a coordinator's error
			p.AckCode = kerr.NotLeaderForPartition.Code
		}
		if (p.named && !p.leftOut) || p.Code != 0 || len(p.Acquired) > 0 {
			x.resp.Parts = append(x.resp.Parts, p.Result)
		}
	}

	slices.SortFunc(x.resp.Parts, func(a, b Result) int { return a.compare(b.Key) })
	return x.resp
}
