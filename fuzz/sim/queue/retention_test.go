package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/vfs"
)

// In these runs the input expires after a second, which is less than any outage, delay or backlog takes (Q11). Two
// operators redrive letters at once, as copies if the originals have expired (Q10). The input cannot be read in the
// end, so the oracle is that each acknowledged value has exactly one output.

func TestRetentionOnOneNode(t *testing.T)    { expiryCampaign(t, 1) }
func TestRetentionOnThreeNodes(t *testing.T) { expiryCampaign(t, 3) }

const (
	heldRecords   = "expired records that were held"
	copiedLetters = "letters whose copies were delivered"

	// expirySeeds are played at least. They are few, since every run is long.
	expirySeeds = 2
)

func expiryCampaign(t *testing.T, nodes int) {
	t.Parallel()
	events, began := map[string]int{}, time.Now()
	seeds := max(*seedsFlag/uint64(len(faults)), expirySeeds)

	for n := uint64(0); n < seeds && time.Since(began) < *forFlag; n++ {
		seed := cmp.Or(*seedFlag, *firstFlag+n)
		for event, times := range inBubble(t, seed, func() *run { return playExpiry(seed, nodes) }).events {
			events[event] += times
		}
	}

	if t.Log(events); events[heldRecords] == 0 || events[copiedLetters] == 0 {
		t.Error("the runs have proven little")
	}
}

// expiry is such a run.
type expiry struct {
	*world
	produced sync.Map // the values that were acknowledged
}

func playExpiry(seed uint64, nodes int) *run {
	e := &expiry{world: newWorld(seed, nodes)}
	script := slices.DeleteFunc(e.drawScript(seed, nodes), func(s step) bool { return s.name == "backup" })
	disks := make([]*vfs.Mem, nodes)
	for i := range disks {
		disks[i] = vfs.NewMem()
	}

	e.host(disks, func() {
		e.insist("set up the queue", e.setUp)
		e.faults.Go(e.produce)
		e.strike(script)
		time.Sleep(10 * time.Second) // without a worker

		e.running.Go(e.work)
		for range 2 {
			e.running.Go(e.operate)
		}
		e.strike(script)
		e.insist("finish and delete everything", e.emptied)
		e.balance()
	})
	return e.run
}

func (e *expiry) strike(script []step) {
	for _, s := range script {
		time.Sleep(2 * s.wait)
		e.inject(s)
	}
	e.faults.Wait()
}

func (e *expiry) setUp(ctx context.Context, c client) error {
	if live, err := c.Nodes(ctx); len(live) < len(e.machines) {
		return cmp.Or(err, errors.New("a node is not live"))
	}

	brief := map[string]string{"retention.ms": "1000", "segment.ms": "300"}
	err := errors.Join(c.EnsureTopic(ctx, input, inputPartitions, brief), c.EnsureTopic(ctx, output, 1, nil))
	if err != nil {
		return err
	}

	// The hold is named, so that this fails until the cluster has its feature level.
	_, err = queueadmin.Ensure(ctx, c.Caller, queueName, input,
		map[string]string{share.HoldSetting: "true", share.BackoffSetting: "200", share.BackoffMaxSetting: "1000"})
	return err
}

// produce begins each partition with a record that will be rejected, whose original is thus the first to expire.
func (e *expiry) produce() {
	for i := range 16 {
		record := front.Record{Value: fmt.Appendf(nil, "%s-%d", payment, i), Partition: new(int32(i % inputPartitions))}
		if i < inputPartitions || e.oneIn(3) {
			record.Value = fmt.Appendf(nil, "%s-%d", outage, i)
		} else if e.oneIn(4) {
			record.Headers = []front.Header{front.NotBefore(time.Now().Add(e.upTo(time.Minute)))}
		}

		if c, ok := e.connect(); ok {
			err := c.p.call(func(ctx context.Context) error {
				_, err := c.Append(ctx, input, []front.Record{record}, front.AppendOptions{})
				return err
			})
			if err == nil {
				e.produced.Store(string(record.Value), nil)
			}
		}
		time.Sleep(e.upTo(600 * ms))
	}
}

// repeat makes attempts on random nodes until the run ends. Any of them may fail.
func (e *expiry) repeat(pause time.Duration, attempt func(context.Context, client) error) {
	for sleep(e.ctx, e.upTo(pause)) {
		if c, ok := e.connect(); ok {
			if err := c.p.call(func(ctx context.Context) error { return attempt(ctx, c) }); err != nil {
				e.tracef("an attempt has failed: %v", err)
			}
		}
	}
}

// work rejects the first delivery of an outage, and pays everything else.
func (e *expiry) work() {
	e.repeat(300*ms, func(ctx context.Context, c client) error {
		taken, err := c.Take(ctx, queueName, input, front.TakeOptions{MaxRecords: 1, Wait: time.Second})
		if err != nil || len(taken.Receipts) == 0 {
			return err
		}

		page, err := taken.Page(0, 0)
		if err != nil {
			return err
		}

		record, receipt := page.Records[0], taken.Receipts[0]
		marks := func(h front.Header) bool { return h.Name == queueadmin.RedrivenHeader }
		copied := slices.ContainsFunc(record.Headers, marks)
		if time.Since(record.Time) > 10*time.Second {
			e.count(heldRecords)
		}
		if copied {
			e.count(copiedLetters)
		} else if kindOf(string(record.Value)) == outage && receipt.Count == 1 {
			return c.Acknowledge(ctx, front.Reject, receipt)
		}

		return c.Transact(ctx, func(tx *front.Tx) error {
			_, err := tx.Append(ctx, output, []front.Record{{Value: record.Value}}, front.AppendOptions{})
			return cmp.Or(err, tx.Accept(ctx, receipt))
		})
	})
}

// operate acts on plans that may be out of date. It spares the letters of offset 0 until their originals are gone.
func (e *expiry) operate() {
	e.repeat(4*time.Second, func(ctx context.Context, c client) error {
		plan, err := queueadmin.List(ctx, c.Caller, queueName, queueadmin.Filter{})
		if err != nil {
			return err
		}

		letters := slices.DeleteFunc(plan.Letters, func(l queueadmin.Letter) bool { return l.Offset == 0 && !l.Gone })
		sleep(ctx, e.upTo(2*time.Second))
		_, err = queueadmin.RedriveCopies(ctx, c.Caller, queueName, letters)
		return err
	})
}

// emptied returns nil once the queue has nothing left, and retention has deleted the whole input.
func (e *expiry) emptied(ctx context.Context, c client) error {
	q, err := queueadmin.Describe(ctx, c.Caller, queueName, 0)
	if err != nil {
		return err
	}
	if q.Depth != 0 || q.Letters != 0 || q.Claimed != 0 {
		return fmt.Errorf("the queue has %+v", q.Figures)
	}

	for _, p := range q.Partitions {
		b, err := c.BoundsOf(ctx, input, p.Partition)
		if err != nil || b.Start != b.End || b.End != p.Start {
			return cmp.Or(err, fmt.Errorf("partition %d has %+v, and the queue starts at %d", p.Partition, b, p.Start))
		}
	}

	if q.Dropped > 0 {
		e.failf("the queue has dropped %d records", q.Dropped)
	}
	return nil
}

func (e *expiry) balance() {
	outputs := map[string]int{}
	for _, r := range e.readAll(output, 1) {
		outputs[string(r.Value)]++
	}

	for value, n := range outputs {
		if n > 1 {
			e.failf("%s has %d outputs", value, n)
		}
	}
	for value := range e.produced.Range {
		if outputs[value.(string)] == 0 && !e.failed() {
			e.failf("%s was acknowledged, and has no output", value)
		}
	}
}
