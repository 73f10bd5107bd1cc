package front

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/front/fronttag"
)

const (
	// produceWait is how long a leader may wait for a flush and its replicas, before the batch is sent again.
	produceWait = 5 * time.Second
	// resendMax is how long a batch that may be stored is sent again. It lies far below the default of
	// producer.id.expiration.ms, after which a log would take the batch for a new one.
	resendMax = time.Hour
	// requestBytes is where a further batch begins another request.
	requestBytes = 1 << 20
)

// produceCall is one Produce request.
type produceCall struct {
	addr  string
	parts []*part
	bytes int
}

// deliver sends parts until each is stored or has an error. A batch that is sent again has the same sequence numbers.
func (a *appending) deliver(ctx context.Context, by *producer, parts []*part) {
	// Open batches that have no numbers yet are offered to the own node's logs. What is left is sent as requests.
	if parts[0].isOpen() && parts[0].by == nil {
		a.tryDirect(ctx, by, parts)
	}
	awaitDirect(ctx, parts)

	var open []*part
	for _, p := range parts {
		switch {
		case p.done:
		case p.by == by:
			open = append(open, p)
		case p.uncertain: // under other numbers it could be stored twice
			p.err = errorf(ErrUnavailable, "no acknowledgement, and the batch's producer was given up meanwhile")
		default:
			a.build(p, by)
			open = append(open, p)
		}
	}
	if open != nil {
		a.request(ctx, by, open)
	}

	// A failed part gives its sequence numbers back, so that the producer's next batch leaves no gap.
	for _, p := range parts {
		if p.err != nil && p.by == by {
			by.sequences[topicPartition{a.topic, p.partition}] = p.sequence
		}
	}
}

// request sends parts whose batches are built, and repeats that until each is stored or has an error. It overwrites
// the slice open.
func (a *appending) request(ctx context.Context, by *producer, open []*part) {
	mono, wall := a.c.clk.Mono(), a.c.clk.Wall() // only the wall clock counts the time that a machine sleeps
	err := a.retry(ctx, func() *Error {
		to, _, err := a.route(ctx, a.topic)
		if err != nil {
			return err
		}

		late := a.c.clk.Mono()-mono > resendMax || a.c.clk.Wall()-wall > resendMax.Milliseconds()
		if late && slices.ContainsFunc(open, func(p *part) bool { return p.uncertain }) {
			return errorf(ErrUnavailable, "no acknowledgement within %v, and a later retry could be stored twice", resendMax)
		}

		a.shipAll(ctx, by, to, open)
		open = slices.DeleteFunc(open, func(p *part) bool { return p.done })
		if len(open) == 0 {
			return nil
		}
		if !open[0].err.is(ErrPending) {
			a.c.forgetRoute(a.topic)
		}
		return open[0].err
	})

	for _, p := range open {
		p.err = err
	}
}

// shipAll makes one attempt at each part, at all leaders at once.
func (a *appending) shipAll(ctx context.Context, by *producer, to *route, parts []*part) {
	var all []*produceCall
	for _, p := range parts {
		addr, err := to.leader(p.partition)
		p.err = err
		if p.err != nil {
			p.done = !p.err.retriable
			continue
		}

		i := slices.IndexFunc(all, func(s *produceCall) bool {
			return s.addr == addr && s.bytes+len(p.batch) <= requestBytes
		})
		if i < 0 {
			i = len(all)
			all = append(all, &produceCall{addr: addr})
		}
		all[i].parts = append(all[i].parts, p)
		all[i].bytes += len(p.batch)
	}

	if len(all) == 1 {
		a.ship(ctx, by, all[0])
		return
	}

	var wg sync.WaitGroup
	for _, s := range all {
		wg.Go(func() { a.ship(ctx, by, s) })
	}
	wg.Wait()
}

// ship sends one Produce request, and notes the outcome in each of its parts.
func (a *appending) ship(ctx context.Context, by *producer, s *produceCall) {
	t := kmsg.ProduceRequestTopic{Topic: a.topic, Partitions: make([]kmsg.ProduceRequestTopicPartition, len(s.parts))}
	for i, p := range s.parts {
		t.Partitions[i] = a.requestFor(p)
	}

	resp, err := a.produce(ctx, s.addr, by, []kmsg.ProduceRequestTopic{t})
	if err == nil && (len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(s.parts)) {
		err = malformed("a partition")
		err.sent = true
	}

	for i, p := range s.parts {
		if err != nil {
			p.err = err
			p.uncertain = p.uncertain || err.sent
		} else {
			a.settle(p, &resp.Topics[0].Partitions[i])
		}
		p.done = p.err == nil || !p.err.retriable
	}
}

// requestFor returns a part as a request has it.
func (a *appending) requestFor(p *part) kmsg.ProduceRequestTopicPartition {
	var c fronttag.Conditions
	if a.o.Expect != nil {
		c.Expect, c.End = true, a.o.Expect.Offset
	}
	if p.ids {
		c.IDHeader = a.idHeader
	}

	out := kmsg.ProduceRequestTopicPartition{Partition: p.partition, Records: p.batch}
	c.Attach(&out.UnknownTags)
	return out
}

// produce makes one attempt at a Produce request.
func (c Caller) produce(ctx context.Context, addr string, by *producer,
	topics []kmsg.ProduceRequestTopic) (*kmsg.ProduceResponse, *Error) {
	got, err := c.send(ctx, addr, &kmsg.ProduceRequest{Version: 12, TransactionID: by.txnID, Acks: -1,
		TimeoutMillis: int32(produceWait.Milliseconds()), Topics: topics}, produceWait)
	resp, _ := got.(*kmsg.ProduceResponse)
	return resp, err
}

// settle takes the response for a part.
func (a *appending) settle(p *part, resp *kmsg.ProduceResponseTopicPartition) {
	outcome := fronttag.OutcomeOf(&resp.UnknownTags)
	p.err = partitionError(resp.ErrorCode, resp.ErrorMessage, a.topic)
	if p.err != nil {
		if len(resp.ErrorRecords) > 0 {
			p.blame(resp.ErrorRecords[0].RelativeOffset)
		}

		// Only a verdict of rejection proves that this attempt has stored nothing.
		p.uncertain = p.uncertain || outcome.Verdict < fronttag.Rejected
		a.explain(p, &outcome)
		return
	}

	base := resp.BaseOffset
	if outcome.Verdict == fronttag.Dropped {
		base = outcome.Offset
	}
	p.stored(base, outcome.Drops)
}

// blame names in the part's error the record that has a number in its batch.
func (p *part) blame(n int32) {
	if n < 0 || n >= p.count() {
		return
	}

	inCall := int(n)
	if p.indexes != nil {
		inCall = p.indexes[n]
	}
	p.err.Message = fmt.Sprintf("record %d: %s", inCall, p.err.Message)
}

// explain refines the error of a part by the broker's verdict.
func (a *appending) explain(p *part, outcome *fronttag.Outcome) {
	err := p.err
	if err.is(ErrTooLarge) { // the route may have an earlier max.message.bytes
		a.c.forgetRoute(a.topic)
	}

	switch outcome.Verdict {
	case fronttag.Moved:
		err.Kind, err.Actual = ErrMoved, outcome.Offset
		err.Message = fmt.Sprintf("partition %d of topic %q ends at offset %d; read up to there and decide again",
			p.partition, a.topic, outcome.Offset)
	case fronttag.DedupOff: // the route has said otherwise
		a.c.forgetRoute(a.topic)
		err.Kind = ErrDedupOff
	case fronttag.IDConflict:
		err.Kind = ErrConflict
	case fronttag.IDPending:
		err.Kind = ErrPending
		err.retriable = !a.o.NoWait || p.uncertain
	case fronttag.IDsFull:
		err.Kind, err.retriable = ErrFull, false
	case fronttag.DiskFull:
		err.Kind, err.Cause = ErrStorage, diskFull{}
		err.retriable = false
		err.Message = fmt.Sprintf("topic %q", a.topic)
	}
}

// diskFull matches ErrFull, and says which of its two causes it is.
type diskFull struct{}

func (diskFull) Error() string { return "the leader's disk is full" }
func (diskFull) Unwrap() error { return ErrFull }
