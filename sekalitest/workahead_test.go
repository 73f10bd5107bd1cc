package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// putMany stores so many records of one value in partition 0.
func (d *desk) putMany(n int, value string) { d.put(0, slices.Repeat([]string{value}, n)...) }

// warmUp starts a worker with 8 jobs, and gives it so many short ones that it takes hundreds ahead. Later records go
// to fn.
func (d *desk) warmUp(fn func(context.Context, *sekali.Job) error) (stop func()) {
	d.putMany(1100, "warm")
	stop = d.serve(sekali.WorkOptions{Grace: time.Second}, func(ctx context.Context, job *sekali.Job) error {
		if string(job.Value) == "warm" {
			return nil
		}
		return fn(ctx, job)
	})
	d.settled(0, 0)
	return stop
}

func (d *desk) locked() int {
	d.t.Helper()
	q, err := d.db.DescribeQueue(d.ctx, "q")
	d.must(err)
	return int(q.Locked)
}

// outputOffset gives a job its offset as its output.
func outputOffset(job *sekali.Job) {
	job.Append("out", sekali.Record{Value: strconv.AppendInt(nil, job.At.Offset, 10)})
}

// wantOffsets expects the output of outputOffset once for each offset below end, apart from the exceptions.
func (d *desk) wantOffsets(end int, exceptions ...int) {
	d.t.Helper()
	time.Sleep(time.Minute) // any transaction has ended

	stored := map[string]int{}
	for _, r := range d.Records("out") {
		stored[string(r.Value)]++
	}
	for offset := range end {
		want := 1
		if slices.Contains(exceptions, offset) {
			want = 0
		}
		if got := stored[strconv.Itoa(offset)]; got != want {
			d.t.Fatalf("the output of offset %d is stored %d times, want %d", offset, got, want)
		}
	}
}

func TestASlotWaitsNeitherForATakeNorForACommit(t *testing.T) {
	for _, hasOutput := range []bool{false, true} {
		inBubble(t, func(d *desk) {
			const records, jobs, takes = 3000, 8, 2 * time.Millisecond
			d.ensure()
			d.putMany(records, "a")

			slow := []kmsg.Key{kmsg.ShareFetch, kmsg.ShareAcknowledge}
			if hasOutput {
				slow = []kmsg.Key{kmsg.ShareFetch, kmsg.TxnOffsetCommit, kmsg.EndTxn}
			}
			for _, request := range slow {
				d.Inject(sekalitest.Rule{Request: request, Times: -1, Do: sekalitest.Delay(3 * time.Millisecond)})
			}

			var running, calls atomic.Int32
			began, ended := time.Now(), make(chan struct{})
			d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
				if n := running.Add(1); n > jobs || job.Count != 1 {
					t.Errorf("%d calls run at once, one for delivery %d", n, job.Count)
				}
				time.Sleep(takes)
				running.Add(-1)

				if hasOutput {
					outputOffset(job)
				}
				if calls.Add(1) == records {
					close(ended)
				}
				return nil
			})

			<-ended
			if took, least := time.Since(began), records*takes/jobs; took > least*100/85 {
				t.Errorf("the calls took %v, where %v are possible; with outputs: %v", took, least, hasOutput)
			}
			if d.settled(0, 0); hasOutput {
				d.wantOffsets(records)
			}
		})
	}
}

func TestJobsWithABacklogShareFewTransactions(t *testing.T) {
	inBubble(t, func(d *desk) {
		const records = 4000 // a second of work, in which eight jobs finish 500 times
		sent := d.countTraffic()
		d.ensure()
		d.putMany(records, "a")

		d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
			time.Sleep(2 * time.Millisecond)
			outputOffset(job)
			return nil
		})

		d.settled(0, 0)
		d.wantOffsets(records)
		if n := sent.transactions.Load(); n > 250 {
			t.Errorf("the worker has ended %d transactions", n)
		}
	})
}

func TestAFullRoundWaitsForNoFurtherJob(t *testing.T) {
	inBubble(t, func(d *desk) {
		const records = 800 // about 50 full rounds
		d.ensure()
		d.putMany(records, "a")

		var calls atomic.Int32
		output, ended := make([]byte, 60<<10), make(chan struct{})
		d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
			time.Sleep(2 * time.Millisecond)
			job.Append("out", sekali.Record{Value: output})
			if calls.Add(1) == records {
				close(ended)
			}
			return nil
		})

		<-ended
		time.Sleep(30 * time.Millisecond)
		if n := d.locked(); n > 0 {
			t.Errorf("%d jobs still wait for their commits", n)
		}
	})
}

func TestALoneRecordWaitsForNoOther(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.warmUp(echo)

		claim := d.watchClaims()
		d.put(0, "lone")
		began := time.Now()
		claim.Wait()
		if took := time.Since(began); took >= 5*time.Millisecond {
			t.Errorf("its commit began after %v", took)
		}
	})
}

func TestNoCallBeginsWhileAJobWaitsLongForItsCommit(t *testing.T) {
	inBubble(t, func(d *desk) {
		const records, stuck = 3000, 1200
		d.ensure()
		d.putMany(records, "a")
		d.Inject(sekalitest.Rule{Topic: "down", Times: 200, Do: sekalitest.Refuse(kerr.NotEnoughReplicas.Code)})

		var finished atomic.Pointer[time.Time]
		d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
			if at := finished.Load(); at != nil && time.Since(*at) > 500*time.Millisecond && time.Since(*at) < 3*time.Second {
				t.Errorf("a call begins %v after the end of a job that has not committed", time.Since(*at))
			}

			time.Sleep(20 * time.Millisecond)
			if job.At.Offset == stuck {
				job.Append("down", sekali.Record{})
				finished.Store(new(time.Now()))
			}
			outputOffset(job)
			return nil
		})

		d.settled(0, 0)
		d.wantOffsets(records)
	}, sekalitest.Topic("down", 1))
}

func TestAWorkerHoldsAtMost4096RecordsBeyondItsJobs(t *testing.T) {
	inBubble(t, func(d *desk) {
		var calls atomic.Int32
		d.ensure()
		d.warmUp(func(ctx context.Context, job *sekali.Job) error {
			calls.Add(1)
			return echo(ctx, job)
		})

		d.putMany(3100, "warm")
		d.settled(0, 0)

		d.delayDecisions(-1)
		for partition := range int32(3) { // one partition locks only 2,000 records
			d.put(partition, slices.Repeat([]string{"a"}, 1500)...)
		}
		time.Sleep(5 * time.Second)
		if n := calls.Load(); n != 8+4096 {
			t.Errorf("%d jobs have run without a commit", n)
		}
	})
}

func TestAJobThatKillsItsWorkerTakesNoneOfHundredsWithIt(t *testing.T) {
	for _, limit := range []int{2, 5} {
		inBubble(t, func(d *desk) {
			const warm, records, poison = 600, 900, 850
			d.ensure(fmt.Sprint("share.delivery.count.limit=", limit))
			d.putMany(warm, "a")

			ctx, stop := context.WithCancel(d.ctx)
			var supervisor sync.WaitGroup
			defer supervisor.Wait()
			defer stop()

			var deaths, repeated atomic.Int32
			live := func() {
				db, die, err := connectMortal(d.ctx, d.Broker, slog.New(slog.DiscardHandler))
				if err != nil {
					t.Error(err)
					stop()
					return
				}

				err = db.Work(ctx, "q", "in", sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
					if job.At.Offset == poison {
						deaths.Add(1)
						return errors.Join(errors.New("killed"), die())
					}
					if job.Count == 2 {
						repeated.Add(1)
					}
					outputOffset(job)
					return nil
				})
				if !errors.Is(err, sekali.ErrClosed) {
					_ = die() // the test is over
				}
			}
			supervisor.Go(func() {
				for ctx.Err() == nil {
					live()
				}
			})

			d.settled(0, 0)     // the worker now takes hundreds of records at once
			d.delayDecisions(3) // and commits none of them before it dies
			d.putMany(records-warm, "a")

			d.settled(0, 1)
			d.wantOffsets(records, poison)
			if int(deaths.Load()) != limit || repeated.Load() < poison-warm {
				t.Errorf("with a limit of %d, the worker died %d times, and %d other records came again", limit,
					deaths.Load(), repeated.Load())
			}
		})
	}
}

func TestRecordsTakenAheadGoToOtherWorkersWhenJobsTurnSlow(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=2")
		d.warmUp(func(ctx context.Context, _ *sekali.Job) error { return call(ctx, time.Minute) })

		d.putMany(100, "slow")
		time.Sleep(200 * time.Millisecond)
		if n := d.locked(); n != 100 {
			t.Fatalf("the worker has taken %d records", n)
		}
		time.Sleep(100 * time.Millisecond)
		if n := d.locked(); n != 8 {
			t.Fatalf("the worker has kept %d records", n)
		}

		// They come at once, and outlast a failure, so their first delivery has not counted.
		others, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{MaxRecords: 100})
		if err != nil || len(others) != 92 {
			t.Fatalf("another worker gets %d records: %v", len(others), err)
		}
		d.must(d.db.ReleaseAfter(d.ctx, 0, others[0].Receipt))
		d.take("slow:3")
	})
}

func TestRecordsThatCannotBeGivenBackHoldUpNoOthers(t *testing.T) {
	inBubble(t, func(d *desk) {
		begun := make(chan struct{})
		d.ensure()
		d.warmUp(func(ctx context.Context, job *sekali.Job) error {
			if string(job.Value) == "next" {
				close(begun)
			}
			return errors.Join(call(ctx, time.Second), echo(ctx, job))
		})

		down := sekalitest.Refuse(kerr.NotLeaderForPartition.Code)
		d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Times: -1, Do: down})
		d.putMany(100, "slow")
		time.Sleep(5 * time.Second)
		if n := d.locked(); n != 92 {
			t.Fatalf("%d records wait for their return", n)
		}

		d.put(0, "next")
		select {
		case <-begun:
		case <-time.After(5 * time.Second):
			t.Error("the worker has free slots, and takes nothing")
		}
	})
}

func TestAStopBeginsNoRecordThatWasTakenAhead(t *testing.T) {
	inBubble(t, func(d *desk) {
		var calls atomic.Int32
		d.ensure()
		stop := d.warmUp(func(ctx context.Context, _ *sekali.Job) error {
			calls.Add(1)
			return call(ctx, 100*time.Millisecond)
		})

		d.putMany(100, "a")
		time.Sleep(50 * time.Millisecond)
		stop()

		back, err := d.db.Take(d.ctx, "q", "in", sekali.TakeOptions{MaxRecords: 100})
		if err != nil || calls.Load() != 8 || len(back) != 92 {
			t.Errorf("%d jobs have run, and %d records are back: %v", calls.Load(), len(back), err)
		}
	})
}

func TestOneJobBeginsOnlyAfterTheCommitOfTheLast(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.putMany(40, "a")
		d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Times: -1, Do: sekalitest.Delay(5 * time.Millisecond)})

		d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
			if q, err := d.db.DescribeQueue(ctx, "q"); err != nil || q.Locked != 1 || q.Depth != 40-job.At.Offset {
				t.Errorf("job %d begins while the queue has %+v, %v", job.At.Offset, q, err)
			}
			return echo(ctx, job)
		})
		d.settled(0, 0)
	})
}

func TestAWorkerTakesFewLargeRecordsAhead(t *testing.T) {
	for name, codec := range map[string]kgo.CompressionCodec{"plain": kgo.NoCompression(), "lz4": kgo.Lz4Compression()} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				const records, size = 50, 990_000
				begun := make(chan struct{}, records)
				d.ensure()
				d.warmUp(func(ctx context.Context, _ *sekali.Job) error {
					begun <- struct{}{}
					return call(ctx, time.Minute)
				})

				client, err := kgo.NewClient(kgo.SeedBrokers(d.Addrs()...), kgo.Dialer(d.DialContext),
					kgo.ProducerBatchCompression(codec), kgo.DisableClientMetrics())
				d.must(err)
				defer client.Close()

				d.must(d.db.PauseQueue(d.ctx, "q"))
				value := make([]byte, size)
				for range records {
					d.must(client.ProduceSync(d.ctx, &kgo.Record{Topic: "in", Value: value}).FirstErr())
				}
				d.must(d.db.ResumeQueue(d.ctx, "q"))

				<-begun
				time.Sleep(200 * time.Millisecond)
				if n, most := d.locked(), 8+(32<<20)/size+1; n <= 8 || n > most {
					t.Errorf("the worker holds %d records, want more than its jobs and at most %d", n, most)
				}
			})
		})
	}
}
