package sekalitest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

func (d *desk) transactionalIDs() int {
	d.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(d.Addrs()...), kgo.Dialer(d.DialContext))
	d.must(err)
	defer client.Close()

	list, err := kmsg.NewPtrListTransactionsRequest().RequestWith(d.ctx, client)
	d.must(err)
	return len(list.TransactionStates)
}

// behindARound runs a job for each value. They finish in order, while the round of the value "first" is under way.
func (d *desk) behindARound(values []string, also func(*sekali.Job)) (stop func()) {
	d.put(0, append([]string{"first"}, values...)...)
	d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Times: -1, Do: sekalitest.Delay(100 * time.Millisecond)})

	return d.serve(sekali.WorkOptions{Jobs: 1 + len(values)}, func(ctx context.Context, job *sekali.Job) error {
		time.Sleep(time.Duration(job.At.Offset) * time.Microsecond)
		also(job)
		return echo(ctx, job)
	})
}

func TestAFailedRoundNeedsFewTransactionalIDs(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.behindARound(append(slices.Repeat([]string{"a"}, 150), "odd"), func(job *sekali.Job) {
			if string(job.Value) == "odd" && job.Count == 1 {
				job.Append("out", sekali.Record{Time: time.Unix(-1, 0)})
			}
		})

		d.hasOutputs(strings.Repeat("a:1 ", 150) + "first:1 odd:2")
		if n := d.transactionalIDs(); n > 32 {
			t.Errorf("the worker has used %d transactional ids", n)
		}
	})
}

func TestStuckJobsOfAFailedRoundMakeRoom(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.Inject(sekalitest.Rule{Topic: "down", Times: -1, Do: sekalitest.Refuse(kerr.NotEnoughReplicas.Code)})
		d.behindARound(slices.Repeat([]string{"stuck", "a"}, 40), func(job *sekali.Job) {
			if string(job.Value) == "stuck" {
				job.Append("down", sekali.Record{})
			}
		})

		d.awaitQueue("all but the stuck jobs", func(q sekali.QueueInfo) bool { return q.Depth == 40 })
	}, sekalitest.Topic("down", 1))
}

func TestAStopGivesBackTheJobsThatWaitBehindStuckOnes(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.Inject(sekalitest.Rule{Topic: "down", Times: -1, Do: sekalitest.Refuse(kerr.NotEnoughReplicas.Code)})
		stop := d.behindARound(slices.Repeat([]string{"stuck", "stuck", "stuck", "a"}, 40), func(job *sekali.Job) {
			if string(job.Value) == "stuck" {
				job.Append("down", sekali.Record{})
			}
		})
		time.Sleep(1500 * time.Millisecond)
		stop()

		// Long before any lock ends, each of the others is done or can be taken.
		done := len(d.Records("out")) - 1
		back, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{MaxRecords: 200})
		d.must(err)
		for _, job := range back {
			if string(job.Value) == "a" {
				done++
			}
		}
		if done != 40 {
			t.Errorf("%d of 40 are done or back", done)
		}
	}, sekalitest.Topic("down", 1))
}
