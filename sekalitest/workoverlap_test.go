package sekalitest_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// delayDecisions refuses so many commits and aborts with an error that their client retries; -1: all.
func (d *desk) delayDecisions(times int) *sekalitest.Fault {
	busy := sekalitest.Refuse(kerr.ConcurrentTransactions.Code)
	return d.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Times: times, Do: busy})
}

// inOneBatch fails unless no marker or aborted record lies between the records.
func (d *desk) inOneBatch(records []sekali.Stored) {
	d.t.Helper()
	first, last := records[0].At, records[len(records)-1].At
	if last.Offset-first.Offset != int64(len(records)-1) {
		d.t.Errorf("%d outputs lie from %v to %v", len(records), first, last)
	}
}

func TestARoundSpansPartitions(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.Delay(100 * time.Millisecond)})
		d.put(0, "first")
		for partition := range int32(3) {
			d.put(partition, "a", "b")
		}

		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			if string(job.Value) == "first" {
				return echo(ctx, job)
			}

			time.Sleep(time.Duration(10*(1+job.At.Partition)) * time.Millisecond)
			job.Append("ledger", sekali.Record{})
			return nil
		})

		d.settled(0, 0)
		d.inOneBatch(d.Records("ledger")[:6])
	}, sekalitest.Topic("ledger", 1))
}

func TestAWorkerThatCannotCommitRunsOneJobInEachSlot(t *testing.T) {
	for _, jobs := range []int{1, 4} {
		inBubble(t, func(d *desk) {
			d.ensure()
			d.putMany(50, "a")
			d.delayDecisions(-1)

			var runs atomic.Int32
			d.serve(sekali.WorkOptions{Jobs: jobs}, func(ctx context.Context, job *sekali.Job) error {
				runs.Add(1)
				return echo(ctx, job)
			})

			time.Sleep(9 * time.Second)
			if n := int(runs.Load()); n != jobs {
				t.Errorf("with %d slots, %d jobs have run before any commit", jobs, n)
			}
		})
	}
}

func TestGraceWaitsForARoundWithoutSlots(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "a")
		first := d.delayDecisions(1)
		d.delayDecisions(12)

		stop := d.serve(sekali.WorkOptions{Grace: time.Minute}, echo)
		first.Wait()
		stop()
		d.wantOutputs("a:1")
	})
}

func TestALastDeliveryWaitsForARoundWithoutSlots(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=2")
		d.put(0, "last", "a")
		d.must(d.db.ReleaseAfter(d.ctx, 200*time.Millisecond, d.take("last:1")...))
		d.delayDecisions(12)

		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			if q, err := d.db.DescribeQueue(ctx, "q"); job.Count == 2 && q.Depth != 1 {
				t.Errorf("during the last delivery the queue has %+v, %v", q, err)
			}
			return echo(ctx, job)
		})
		d.hasOutputs("a:1 last:2")
	})
}

func TestOverlappingRoundsKeepTheOrderOfAKey(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		const keys, each = "abcdefg", "0123456789"
		d.must(d.db.EnsureQueueWith(d.ctx, "q", "in", sekali.QueueOptions{Ordered: true}))
		for _, value := range []byte(each) {
			for _, key := range []byte(keys) {
				_, err := d.db.Append(d.ctx, "in", sekali.Record{Key: []byte{key}, Value: []byte{value}})
				d.must(err)
			}
		}

		// Some commits come late, and some fail after later rounds have begun.
		d.delayDecisions(10)
		for skip := range 4 {
			d.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Skip: 2 * skip, Do: sekalitest.Refuse(kerr.ProducerFenced.Code)})
		}
		d.serve(sekali.WorkOptions{Jobs: 3}, func(_ context.Context, job *sekali.Job) error {
			job.Append("out", sekali.Record{Key: job.Key, Value: job.Value})
			return nil
		})
		d.settled(0, 0)
		time.Sleep(time.Minute) // any transaction has ended

		booked := map[string]string{}
		for _, r := range d.Records("out") {
			booked[string(r.Key)] += string(r.Value)
		}
		for key := range strings.SplitSeq(keys, "") {
			if booked[key] != each {
				t.Errorf("key %s has the outputs %s", key, booked[key])
			}
		}
	})
}

func TestARoundWaitsForAnIDOfTheRoundBefore(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.delayDecisions(4)
		d.behindARound([]string{"a", "b", "first"}, func(job *sekali.Job) {
			job.Append("ledger", sekali.Record{ID: fmt.Sprintf("of %s", job.Value)})
		})

		d.hasOutputs("a:1 b:1 first:1 first:1")
		if n := len(d.Records("ledger")); n != 3 {
			t.Errorf("the ledger has %d records", n)
		}
		if n := d.transactionalIDs(); n != 2 {
			t.Errorf("two rounds have used %d transactional ids", n)
		}
	}, sekalitest.Topic("ledger", 1, "sekali.dedup.window.ms=3600000"))
}
