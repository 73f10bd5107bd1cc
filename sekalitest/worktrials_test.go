package sekalitest_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// watchClaims returns a fault that fires when a claim has been handled.
func (d *desk) watchClaims() *sekalitest.Fault {
	return d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.Delay(time.Millisecond)})
}

func TestAClaimGoesBesideItsOutputFromLevel8(t *testing.T) {
	for level, want := range map[string]bool{"7": false, "8": true} {
		inBubble(t, func(d *desk) {
			const outputTakes = 500 * time.Millisecond
			d.ensure()
			d.put(0, "a")
			d.Inject(sekalitest.Rule{Topic: "out", Do: sekalitest.Delay(outputTakes)})
			claim := d.watchClaims()

			ran := make(chan time.Time, 1)
			d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
				ran <- time.Now()
				return echo(ctx, job)
			})

			claim.Wait()
			if took := time.Since(<-ran); (took < outputTakes) != want {
				t.Errorf("at level %s the claim came after %v", level, took)
			}
			d.hasOutputs("a:1")
		}, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", level))
	}
}

func TestABadOutputCostsNoDeliveryAcrossAChangeOfCoordinator(t *testing.T) {
	for name, fault := range map[string]sekalitest.Action{
		"slow":     sekalitest.Delay(4 * time.Second),
		"rejected": sekalitest.Refuse(kerr.InvalidRecord.Code),
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(name, nodes), func(t *testing.T) {
				inBubble(t, func(d *desk) {
					d.ensure()
					d.Inject(sekalitest.Rule{Topic: "odd", Do: fault})
					killed := d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Skip: 1, Do: sekalitest.KillAfter})
					d.behindARound([]string{"a", "odd", "b"}, func(job *sekali.Job) {
						if string(job.Value) == "odd" {
							job.Append("odd", sekali.Record{})
						}
					})

					killed.Wait()
					if nodes == 1 {
						d.Restart()
					}
					d.hasOutputs("a:1 b:1 first:1 odd:1")
				}, sekalitest.Nodes(nodes), sekalitest.Topic("odd", 1))
			})
		}
	}
}

func TestAJobsOwnClaimWaitsForTheTrialOfItsRound(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "a")

		// Neither the commit, the abort nor a new epoch ends the trial, so it stays until its timeout.
		d.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Times: 2, Do: sekalitest.Refuse(kerr.UnknownServerError.Code)})
		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			d.Inject(sekalitest.Rule{Request: kmsg.InitProducerID, Do: sekalitest.Refuse(kerr.ProducerFenced.Code)})
			return echo(ctx, job)
		})
		d.hasOutputs("a:1")
	})
}

func TestTheRecordOfAWorkerThatDiesInATrialReturnsWithItsLock(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "a")
		staged := d.delayDecisions(-1)

		began := time.Now()
		dying, die, err := connectMortal(d.ctx, d.Broker, slog.New(slog.DiscardHandler))
		d.must(err)
		ended := make(chan error)
		go func() { ended <- dying.Work(d.ctx, "q", "in", sekali.WorkOptions{}, echo) }()
		staged.Wait()
		d.must(die())
		d.fails(<-ended, sekali.ErrClosed)

		d.take("a:2")
		if took := time.Since(began); took < 35*time.Second {
			t.Errorf("the record returned after %v, before the end of its lock and its backoff", took)
		}
		d.wantOutputs()
	})
}

func TestAClusterBelowLevel8RejectsATrial(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "a")
		receipt := d.take("a:1")[0]

		err := d.transact(func(tx *front.Tx) error {
			return tx.Try(d.ctx, []front.Receipt{front.ParseReceipt(string(receipt))}, func() error { return nil })
		})
		d.fails(err, front.ErrRejected)
		d.must(d.db.Renew(d.ctx, receipt))
	}, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "7"))
}
