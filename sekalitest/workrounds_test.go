package sekalitest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// inOneRound runs jobs for the values a, b and odd, which finish while the commit of another is under way. It returns
// once the outputs of a and b are committed, each from its first delivery.
func (d *desk) inOneRound(odd func(*sekali.Job)) (took time.Duration) {
	d.put(0, "first", "a", "odd", "b")
	d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.Delay(100 * time.Millisecond)})

	began := time.Now()
	d.serve(sekali.WorkOptions{Jobs: 4}, func(ctx context.Context, job *sekali.Job) error {
		if string(job.Value) == "odd" && job.Count == 1 {
			odd(job)
		}
		if string(job.Value) != "first" {
			time.Sleep(10 * time.Millisecond)
		}
		return echo(ctx, job)
	})

	d.awaitQueue("the others of the round", func(q sekali.QueueInfo) bool { return q.Depth <= 1 })
	return time.Since(began)
}

func (d *desk) hasOutputs(want string) {
	d.t.Helper()
	d.settled(0, 0)
	time.Sleep(time.Minute) // any transaction has ended

	var got []string
	for _, r := range d.Records("out") {
		got = append(got, string(r.Value))
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		d.t.Errorf("the outputs are %q, want %q", got, want)
	}
}

// withAndWithoutTrials is inBubble on one node, and on a cluster at the feature level of 0.6.0.
func withAndWithoutTrials(t *testing.T, test func(*desk), o ...sekalitest.Option) {
	t.Run("trials", func(t *testing.T) { inBubble(t, test, o...) })
	t.Run("level 7", func(t *testing.T) {
		inBubble(t, test, append(o, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "7"))...)
	})
}

func TestARejectedOutputCostsItsRoundNoDelivery(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		d.ensure()
		d.inOneRound(func(job *sekali.Job) { job.Append("small", sekali.Record{Value: make([]byte, 5000)}) })
		d.hasOutputs("a:1 b:1 first:1 odd:2")
	}, sekalitest.Topic("small", 1, "max.message.bytes=1000"))
}

func TestAStaleReceiptCostsItsRoundNoDelivery(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		d.ensure()
		d.put(0, "model")
		model := d.take("model:1")[0]
		d.must(d.db.Accept(d.ctx, model))

		d.inOneRound(func(job *sekali.Job) {
			receipt := front.ParseReceipt(string(model))
			receipt.Offset = job.At.Offset
			d.must(d.db.Release(d.ctx, sekali.Receipt(receipt.String())))
		})
		d.hasOutputs("a:1 b:1 first:1 odd:2")
	})
}

func TestASlowOutputHoldsUpItsRoundBriefly(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		d.ensure()
		d.Inject(sekalitest.Rule{Topic: "slow", Times: 2, Do: sekalitest.Delay(4 * time.Second)})

		if took := d.inOneRound(func(job *sekali.Job) { job.Append("slow", sekali.Record{}) }); took > 2*time.Second {
			t.Errorf("the others took %v", took)
		}
		d.hasOutputs("a:1 b:1 first:1 odd:1")
		if n := len(d.Records("slow")); n != 1 {
			t.Errorf("the slow output is stored %d times", n)
		}
	}, sekalitest.Topic("slow", 1))
}

func TestJobsThatFinishTogetherShareATransaction(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.inOneRound(func(*sekali.Job) {})
		d.hasOutputs("a:1 b:1 first:1 odd:1")

		var round []sekali.Position
		for _, r := range d.Records("out") {
			if string(r.Value) != "first:1" {
				round = append(round, r.At)
			}
		}
		if round[2].Partition != round[0].Partition || round[2].Offset != round[0].Offset+2 {
			d.t.Errorf("the outputs are at %v, want no marker between them", round)
		}
	})
}

const thousands = 2000

// inALargeRound runs thousands of jobs of one partition. They finish in order, while the request that reports the first
// is delayed.
func (d *desk) inALargeRound(report kmsg.Key, fn func(context.Context, *sekali.Job) error) {
	d.ensure()
	d.put(0, slices.Repeat([]string{"a"}, thousands)...)
	d.Inject(sekalitest.Rule{Request: report, Times: 2, Do: sekalitest.Delay(100 * time.Millisecond)})

	d.serve(sekali.WorkOptions{Jobs: thousands}, func(ctx context.Context, job *sekali.Job) error {
		time.Sleep(time.Duration(job.At.Offset) * 10 * time.Microsecond)
		return fn(ctx, job)
	})
}

func TestThousandsOfJobsShareATransaction(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		d.inALargeRound(kmsg.TxnOffsetCommit, echo)
		d.hasOutputs(strings.Repeat("a:1 ", thousands-1) + "a:1")

		outputs := d.Records("out")
		if markers := outputs[len(outputs)-1].At.Offset + 1 - thousands; markers > 1 {
			d.t.Errorf("%d markers are between the outputs, want at most one", markers)
		}
	})
}

func TestThousandsOfJobsWithoutOutputRunOnce(t *testing.T) {
	inBubble(t, func(d *desk) {
		var runs atomic.Int32
		d.inALargeRound(kmsg.ShareAcknowledge, func(context.Context, *sekali.Job) error {
			runs.Add(1)
			return nil
		})

		if d.settled(0, 0); runs.Load() != thousands {
			t.Errorf("%d jobs have run", runs.Load())
		}
	})
}

func TestSuccessorsNeedNoRequestAndNoFurtherSlot(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, slices.Repeat([]string{"a"}, 30)...)
		d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Times: -1, Do: sekalitest.Refuse(kerr.InvalidRequest.Code)})

		var runs atomic.Int32
		d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, _ *sekali.Job) error {
			runs.Add(1)
			if q, err := d.db.DescribeQueue(ctx, "q"); err != nil || q.Locked > 1 {
				t.Errorf("%d records are locked: %v", q.Locked, err)
			}
			return nil
		})

		if d.settled(0, 0); runs.Load() != 30 {
			t.Errorf("%d jobs have run", runs.Load())
		}
	})
}

func TestSuccessorsStarveNoLeader(t *testing.T) {
	inBubble(t, func(d *desk) {
		const each = 200
		d.ensure()
		for partition := range int32(3) {
			d.put(partition, slices.Repeat([]string{fmt.Sprint(partition)}, each)...)
		}

		var mu sync.Mutex
		var order string
		d.serve(sekali.WorkOptions{Jobs: 1}, func(_ context.Context, job *sekali.Job) error {
			time.Sleep(50 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			order += string(job.Value)
			return nil
		})
		d.settled(0, 0)

		mu.Lock()
		defer mu.Unlock()
		for _, partition := range "012" {
			if len(order) != 3*each || strings.IndexRune(order, partition) >= each {
				t.Fatalf("the partitions had their jobs in the order %s", order)
			}
		}
	}, sekalitest.Nodes(3))
}
