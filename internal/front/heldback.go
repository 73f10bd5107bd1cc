package front

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/batch"
	"sekali/internal/feature"
)

// How long a call waits for an open transaction that holds back records.
const (
	// heldBackWait outlasts the default timeout of a transaction. One that is open for longer may be prepared, and then
	// ends only when somebody decides it.
	heldBackWait = 70 * time.Second

	// heldBackOwnWait applies while the program's own transaction writes to the topic. The caller may be inside it, and
	// would then wait for itself, or for another program that waits for it in turn.
	heldBackOwnWait = 2 * time.Second

	// namingAfter is when the transaction is looked up for the error. Most have ended by then.
	namingAfter = 250 * time.Millisecond
)

// AwaitRecords waits until a read of committed records can go on from a position where an open transaction has stopped
// it. With none it need not, because the offsets below until have only what the program's running transactions have
// appended. The error is ErrPending if the transaction stays open.
func (c Caller) AwaitRecords(ctx context.Context, at Position, until int64) (none bool, _ error) {
	if own := c.c.running.writingTo(at.Topic); len(own) > 0 {
		if only, err := c.hasOnly(ctx, own, at, until); only || err != nil {
			return only, err
		}
	}
	return false, c.awaitStable(ctx, at, heldBackWait).orNil()
}

// hasOnly reports whether all records from a position up to an offset belong to the given transactions.
func (c Caller) hasOnly(ctx context.Context, own []run, at Position, until int64) (bool, error) {
	only := true
	check := func(v batch.View) {
		pid, epoch := v.Producer()
		if v.BaseOffset() < until && v.Count() > 0 && !v.Attrs().Control() {
			only = only && slices.ContainsFunc(own, func(r run) bool { return r.pid == pid && r.epoch == epoch })
		}
	}

	for only && at.Offset < until {
		page, err := c.Lend(ctx, at, ReadOptions{Uncommitted: true, Whole: true}, Borrower{Batch: check})
		if err != nil || page.Next == at {
			return false, err
		}
		at = page.Next
	}
	return only, nil
}

// awaitCompetitor keeps a conditional append from failing with ErrMoved while an open transaction keeps readers from
// getting past the expected offset. A caller who reads and decides again would expect the same offset again.
func (a *appending) awaitCompetitor(ctx context.Context) {
	at, wait := Position{a.topic, a.o.Expect.Partition, a.o.Expect.Offset}, heldBackWait
	if a.o.NoWait {
		wait = 0
	}

	for _, p := range a.parts {
		if p.err.is(ErrMoved) && !p.uncertain && p.err.Actual > at.Offset {
			if err := a.awaitStable(ctx, at, wait); err != nil {
				p.err = err
			}
		}
	}
}

// awaitStable waits until no open transaction holds back the offset of a position. It needs no right to read.
func (c Caller) awaitStable(ctx context.Context, at Position, wait time.Duration) *Error {
	began, own := c.c.clk.Mono(), c.c.running.writingTo(at.Topic)
	name := ""

	return c.c.retry(ctx, func() *Error {
		stable, held, err := c.heldBack(ctx, at)
		if err != nil || !held {
			return err
		}

		waited := c.c.clk.Mono() - began
		if name == "" && waited >= min(namingAfter, wait) {
			name = c.nameOpen(ctx, at, stable)
		}
		pending := errorf(ErrPending, "%s holds back partition %d of topic %q from offset %d on",
			cmp.Or(name, unnamed), at.Partition, at.Topic, stable)

		if waited >= heldBackOwnWait {
			if r, ok := firstAmong(own, c.c.running.writingTo(at.Topic)); ok {
				pending.Message += fmt.Sprintf(", and this program's transaction %q has appended to that topic; "+
					"inside its function, make this call before the append", r.key.name)
				return pending
			}
		}

		pending.Message += "; see: sekali txn list"
		pending.retriable = waited < wait
		return pending
	})
}

// firstAmong returns a transaction that is in both lists.
func firstAmong(before, now []run) (run, bool) {
	for _, r := range now {
		if slices.ContainsFunc(before, func(b run) bool { return b.of == r.of }) {
			return r, true
		}
	}
	return run{}, false
}

// heldBack reports whether a partition has the offset of a position, but not below its last stable offset.
func (c Caller) heldBack(ctx context.Context, at Position) (stable int64, held bool, _ *Error) {
	err := c.withRoute(ctx, at.Topic, func(to *route) *Error {
		addr, err := to.leader(at.Partition)
		if err != nil {
			return err
		}

		// The end comes first, so that only an open transaction can leave the stable offset below it.
		latest := Position{at.Topic, at.Partition, Latest}
		end, err := c.offsetAt(ctx, to, addr, latest, true)
		if err != nil {
			return err
		}
		stable, err = c.offsetAt(ctx, to, addr, latest, false)
		held = stable <= at.Offset && at.Offset < end
		return err
	})
	return stable, held, err
}

// HeldBackBy names an open transaction that keeps records of a topic from a queue, or returns "" if it finds none.
func (c Caller) HeldBackBy(ctx context.Context, queue, topic string) string {
	to, _, err := c.route(ctx, topic)
	if err != nil {
		return ""
	}

	for _, l := range to.byLeader(0) {
		// The ends come first, so that only an open transaction can leave a stable offset below one.
		ends, err := c.listOffsets(ctx, l.addr, topic, l.partitions, Latest, true)
		if err != nil {
			continue
		}

		stables, _ := c.listOffsets(ctx, l.addr, topic, l.partitions, Latest, false)
		for i, stable := range stables {
			if stable >= ends[i] {
				continue
			}

			settings, _ := c.c.As(Owner).GroupSettings(ctx, queue)
			if strings.EqualFold(strings.TrimSpace(settings[feature.IsolationSetting]), "read_uncommitted") {
				return ""
			}
			return c.nameOpen(ctx, Position{topic, l.partitions[i], stable}, stable)
		}
	}
	return ""
}

const unnamed = "an open transaction"

// nameOpen names the transaction that has been open in a partition since an offset. It ignores errors: the caller may
// lack the right to describe the transaction, or that may have ended meanwhile.
func (c Caller) nameOpen(ctx context.Context, at Position, since int64) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer c.c.clk.AfterFunc(tellWait, cancel).Stop()

	pid, ok := c.producerSince(ctx, at, since)
	if !ok {
		return unnamed
	}

	c.c.mu.Lock()
	nodes := slices.Sorted(maps.Values(c.c.nodes))
	c.c.mu.Unlock()

	for _, addr := range nodes {
		got, _ := c.send(ctx, addr, &kmsg.ListTransactionsRequest{ProducerIDFilters: []int64{pid}}, 0)
		if resp, ok := got.(*kmsg.ListTransactionsResponse); ok && len(resp.TransactionStates) > 0 {
			return fmt.Sprintf("the open transaction %.300q", resp.TransactionStates[0].TransactionalID)
		}
	}
	return fmt.Sprintf("%s of producer id %d", unnamed, pid)
}

// producerSince returns the producer whose open transaction begins at or below an offset of a partition.
func (c Caller) producerSince(ctx context.Context, at Position, since int64) (pid int64, ok bool) {
	to, _, err := c.route(ctx, at.Topic)
	if err != nil {
		return 0, false
	}
	addr, err := to.leader(at.Partition)
	if err != nil {
		return 0, false
	}

	got, _ := c.send(ctx, addr, &kmsg.DescribeProducersRequest{
		Topics: []kmsg.DescribeProducersRequestTopic{{Topic: at.Topic, Partitions: []int32{at.Partition}}}}, 0)
	resp, ok := got.(*kmsg.DescribeProducersResponse)
	if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, false
	}

	for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
		if 0 <= p.CurrentTxnStartOffset && p.CurrentTxnStartOffset <= since {
			return p.ProducerID, true
		}
	}
	return 0, false
}
