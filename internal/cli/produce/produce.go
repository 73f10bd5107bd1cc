// Package produce stores lines of input as records, in order, and knows afterwards exactly which lines are stored.
//
// Lines are sent in rounds: consecutive lines, at most one batch per partition, and no round before the one before it
// is settled. A broker stores a batch whole or not at all, but decides for each partition alone. So a record that it
// might reject for its size, key or timestamp gets a round to itself, and no later line can overtake a rejected one.
// Only a fault of one partition in the middle of a round leaves gaps; Result lists them.
//
// The requests are made here and not by kgo's producer, which keeps sending after a rejection, counts its delivery
// timeout from the record's own timestamp, and does not say whether a failed record was ever sent.
package produce

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"sekali/internal/cli/lines"
	"sekali/internal/cli/recordio"
	"sekali/internal/clock"
	"sekali/internal/front"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// ErrInterrupted is returned when the context ended before the input did.
var ErrInterrupted = errors.New("interrupted")

// Config is what one run needs beside its client and its input.
type Config struct {
	Topic   string
	Input   recordio.Input
	LineMax int           // bytes; 0: by the topic's limit
	Memory  int64         // bytes that the process may use; 0: unknown
	Acks    int16         // -1 (all) or 0; only -1 lets the broker recognise a retry
	Codec   uint8         // of package batch
	Timeout time.Duration // for each round and each other request, retries included

	IDFromKey bool // each record's key is its message id too

	TransactionalID    string // if set, all lines are one transaction; needs Acks -1
	TransactionTimeout time.Duration

	Notice  func(text string)    // something the user should know; may be called from another goroutine
	Created func(partitions int) // the topic did not exist and was created
}

// ClientOptions are the options that the client of Run must have.
func (c *Config) ClientOptions() []kgo.Opt {
	// Up to these versions the client adds partitions to a transaction itself, which every broker understands.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	versions.SetMaxKeyVersion(kmsg.AddPartitionsToTxn.Int16(), 3)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)

	acks := map[int16]kgo.Acks{-1: kgo.AllISRAcks(), 0: kgo.NoAck()}[c.Acks]
	return []kgo.Opt{kgo.MaxVersions(versions), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(),
		kgo.BrokerMaxWriteBytes(1 << 30)} // the broker's own limits decide
}

// producer is the state of one run. It belongs to the goroutine of Run.
type producer struct {
	Config
	cl    *kgo.Client
	clock clock.Clock

	leaders   []int32 // by partition; nil while the topic does not exist
	refreshed time.Duration
	limits    limits
	delays    front.Topic   // only what CheckNotBefore needs
	throttle  time.Duration // of the last Metadata response

	id       int64 // -1: none
	epoch    int16
	sequence map[int32]int32
	inTxn    map[int32]bool // partitions that the coordinator may have added

	keyed  kgo.TopicPartitioner
	sticky int32 // where records without a key go
	result Result

	warnedOfAge, warnedOfNoID, warnedOfEmpty bool
}

// Run stores the lines of src until they end, one fails, or ctx ends. When ctx ends, the lines already read are still
// stored, or the transaction is aborted. A read of src may still be blocked when Run returns.
func Run(ctx context.Context, cl *kgo.Client, c Config, src io.Reader) (*Result, error) {
	p := &producer{Config: c, cl: cl, clock: clock.Real(), id: -1, inTxn: map[int32]bool{},
		keyed: kgo.StickyKeyPartitioner(nil).ForTopic(c.Topic)}
	p.result = Result{Next: 1, partitions: map[int32]bool{}}

	err := p.open(ctx, false)
	if err == nil && c.IDFromKey {
		c.Input.IDHeader, err = p.idHeader()
	}
	if err == nil {
		src = &guardedInput{ctx: ctx, src: src, whole: c.TransactionalID != ""}
		limit, remedy := p.lineMax()
		if most := max(c.Memory/lineCopies, lineFloor); c.Memory > 0 && int64(limit) > most {
			limit, remedy = int(most), fmt.Sprintf("the most that this process's memory limit of %d MiB allows; "+
				"raise that (ulimit -d, ulimit -v or the container's)", c.Memory>>20)
		}

		c.Input.TopicIDHeader = p.topicIDHeader()
		reader := recordio.NewReader(src, c.Input, limit, c.Notice)
		q := newQueue(reader)
		err = p.pump(ctx, q)
		q.close()
		p.result.filters = reader.Filters()
		if _, long := errors.AsType[*lines.TooLongError](err); long {
			err = fmt.Errorf("%w, %s", err, remedy)
		}
	}

	if c.TransactionalID != "" {
		err = p.endTransaction(context.WithoutCancel(ctx), err)
	}
	return &p.result, err
}

// stickyIdle is the pause in the input after which records without a key go to the next partition. Lines that come
// together stay together, and so in their order.
const stickyIdle = 4 * interruptGrace

// pump sends what the queue yields. An interrupt cancels no request, so that the outcome of each line stays known: the
// lines already read are still sent, unless they belong to a transaction.
func (p *producer) pump(interrupt context.Context, q *queue) error {
	ctx := context.WithoutCancel(interrupt)
	for {
		idle := p.clock.Mono()
		records, end := q.take(interrupt)
		if p.clock.Mono()-idle > stickyIdle {
			p.rotate()
		}

		for len(records) > 0 {
			if p.TransactionalID != "" && interrupt.Err() != nil {
				return ErrInterrupted
			}
			n, err := p.sendNext(ctx, records)
			if err != nil {
				return err
			}
			records = records[n:]
		}

		switch {
		case p.TransactionalID != "" && interrupt.Err() != nil:
			return ErrInterrupted
		case errors.Is(end, io.EOF):
			return nil
		case end != nil:
			return end
		}
	}
}

// sendNext stores one round from the front of records and returns its length.
func (p *producer) sendNext(ctx context.Context, records []recordio.Record) (int, error) {
	if err := p.prepare(ctx, &records[0]); err != nil {
		return 0, err
	}

	round := records[:p.plan(records)]
	p.warnOfAge(round)
	p.warnOfNoID(round)
	p.warnOfEmpty(round)
	failed := p.store(ctx, round)
	p.result.add(round, failed)

	// Report the failure of the earliest line.
	for i := range round {
		if f := failed[round[i].Partition]; f != nil && round[i].Line >= f.from {
			return 0, p.explain(f, len(round) == 1)
		}
	}
	return len(round), nil
}

// prepare makes sure of the topic and the partition for the first record of a round.
func (p *producer) prepare(ctx context.Context, first *recordio.Record) error {
	if p.leaders == nil {
		if err := p.open(ctx, true); err != nil {
			return err
		}
	} else if int(first.Partition) >= len(p.leaders) || p.clock.Mono()-p.refreshed > metadataAge {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		_ = p.refresh(ctx, false) // if it fails, what is known will do, and the round reports the fault
		cancel()
	}

	if err := p.hasPartition(first.Partition); err != nil {
		if p.Input.Partition < 0 {
			err = fmt.Errorf("%w; add partitions, or use --any-partition", err)
		}
		return &recordio.LineError{Line: first.Line, Err: err}
	}
	if err := p.checkValue(first); err != nil {
		return err
	}
	return p.checkNotBefore(first, p.clock.Wall())
}

// explain names the line and adds the next step to a failure.
func (p *producer) explain(f *failure, alone bool) error {
	err := f.err
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		err = fmt.Errorf("%w It takes an ACL that allows writing; see: sekali acl list", err)
	case errors.Is(err, kerr.InvalidTimestamp):
		err = fmt.Errorf("%w; see the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms", err)
	case p.TransactionalID != "" && fenced(err):
		err = fmt.Errorf("%w; %s", err, p.fencedText())
	}

	if !alone {
		err = fmt.Errorf("partition %d: %w", f.partition, err)
	}
	return &recordio.LineError{Line: max(f.from, f.line), Err: err}
}

// retry calls try until it succeeds, fails for good, or ctx ends. It returns the last error that says more than that
// the time is up.
func retry(ctx context.Context, try func() error) error {
	var last error
	for wait := 10 * time.Millisecond; ; wait = min(2*wait, 500*time.Millisecond) {
		err := try()
		if err == nil || !transient(err) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}

		pause, cancel := context.WithTimeout(ctx, wait)
		<-pause.Done()
		cancel()
		if ctx.Err() != nil {
			return last
		}
	}
}

// transient reports whether the same request may succeed later. Errors without a code are those of the connection.
func transient(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return true
	}

	retriable := code.Retriable && code != kerr.CorruptMessage
	return retriable || code == kerr.ConcurrentTransactions
}
