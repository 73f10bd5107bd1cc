package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// wantAfter expects that so much simulated time has passed since began, and less than a second more.
func (d *desk) wantAfter(what string, began time.Time, want time.Duration) {
	d.t.Helper()
	if got := time.Since(began); got < want || got >= want+time.Second {
		d.t.Errorf("%s after %v, want %v", what, got, want)
	}
}

// The later jobs are successors, or come from another take.
func TestEachJobHasItsWholeTimeout(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.put(0, slices.Repeat([]string{"a"}, 20)...)

		d.serve(sekali.WorkOptions{Jobs: 2, Timeout: time.Minute}, func(ctx context.Context, job *sekali.Job) error {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) != time.Minute {
				t.Errorf("job %d has %v", job.At.Offset, time.Until(deadline))
			}
			return call(ctx, 30*time.Millisecond)
		})
		d.settled(0, 0)
	})
}

func TestAJobsContextEndsWithThatJobAlone(t *testing.T) {
	inBubble(t, func(d *desk) {
		type key struct{}
		d.ctx = context.WithValue(d.ctx, key{}, "of Work")
		d.put(0, "short", "long")

		short := make(chan context.Context, 1)
		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			if got := ctx.Value(key{}); got != "of Work" {
				t.Errorf("the context has the value %v", got)
			}

			if string(job.Value) == "short" {
				short <- ctx
			} else if time.Sleep(time.Minute); !errors.Is((<-short).Err(), context.Canceled) {
				t.Error("the context of a finished job goes on")
			}
			return echo(ctx, job)
		})
		d.hasOutputs("long:1 short:1")
	})
}

func TestAHangingJobReturnsItsRecordBeforeItsSlot(t *testing.T) {
	const timeout, hangs = 40 * time.Second, 100 * time.Second // both are longer than a lock

	for jobs, slotBack := range map[int]time.Duration{1: hangs, 2: timeout + 5*time.Second} {
		t.Run(fmt.Sprint("jobs=", jobs), func(t *testing.T) {
			inBubble(t, func(d *desk) {
				d.ensure("sekali.share.backoff.ms=0")
				d.put(0, slices.Repeat([]string{"hangs"}, jobs)...)

				began := time.Now()
				d.serve(sekali.WorkOptions{Jobs: jobs, Timeout: timeout}, func(ctx context.Context, job *sekali.Job) error {
					if string(job.Value) == "next" {
						d.wantAfter("the next job begins", began, slotBack)
						return echo(ctx, job)
					}

					derived, cancel := context.WithCancel(ctx)
					defer cancel()
					time.Sleep(hangs)
					if err := derived.Err(); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the context has ended with %v", err)
					}
					if cause := context.Cause(ctx); !errors.Is(cause, context.DeadlineExceeded) {
						t.Errorf("the context has ended because of %v", cause)
					}
					return echo(ctx, job)
				})

				time.Sleep(time.Second)
				for range jobs {
					d.must(d.db.Accept(d.ctx, d.take("hangs:2")...))
					d.wantAfter("the record is back", began, timeout)
				}

				d.put(0, "next")
				d.hasOutputs("next:1")
			})
		})
	}
}

func TestAHangingJobThatLostItsLockLosesItsSlot(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("sekali.share.backoff.ms=0")
		d.put(0, "a", "b")
		d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Times: -1,
			Do: sekalitest.Refuse(kerr.InvalidRecordState.Code)})

		began := time.Now()
		d.serve(sekali.WorkOptions{Jobs: 2}, func(ctx context.Context, job *sekali.Job) error {
			if job.Count > 1 {
				d.wantAfter("the next job begins", began, 35*time.Second)
				return echo(ctx, job)
			}

			time.Sleep(time.Minute)
			if ctx.Err() != context.Canceled || !errors.Is(context.Cause(ctx), sekali.ErrLockLost) {
				t.Errorf("the context has ended with %v, because of %v", ctx.Err(), context.Cause(ctx))
			}
			return echo(ctx, job)
		})
		d.hasOutputs("a:2 b:2")
	})
}

func TestWithoutGraceWorkWaitsForAFunctionButItsRecordDoesNot(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "a")

		ctx, stop := context.WithCancel(d.ctx)
		defer stop()
		began := time.Now()
		err := d.db.Work(ctx, "q", "in", sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			stop()
			d.must(d.db.Accept(d.ctx, d.take("a:2")...))
			d.wantAfter("the record is back", began, 0)

			time.Sleep(time.Minute)
			return echo(ctx, job)
		})

		d.fails(err, context.Canceled)
		d.wantAfter("Work returns", began, time.Minute)
		d.hasOutputs("")
	})
}

func TestAJobThatWaitsForItsCommitOutlastsItsLockAndTimeout(t *testing.T) {
	withAndWithoutTrials(t, func(d *desk) {
		d.ensure()
		d.put(0, "a", "b")
		d.Inject(sekalitest.Rule{Topic: "out", Times: 600, Do: sekalitest.Refuse(kerr.NotEnoughReplicas.Code)})

		began := time.Now()
		d.serve(sekali.WorkOptions{Timeout: time.Second}, echo)
		d.settled(0, 0)
		if took := time.Since(began); took < 31*time.Second {
			d.t.Errorf("the commits took only %v", took)
		}
		d.hasOutputs("a:1 b:1")
	})
}

func TestOnlyARunningJobRenewsItsLock(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.put(0, "short", "short", "long")

		d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Skip: 2, Do: sekalitest.Delay(3 * time.Second)})
		stop := d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			if string(job.Value) == "long" {
				time.Sleep(25 * time.Second)
			}
			return echo(ctx, job)
		})
		d.hasOutputs("long:1 short:1 short:1")
		stop()

		// The rule hits this request only if the worker has sent exactly two.
		d.put(0, "own")
		own, began := d.take("own:1"), time.Now()
		d.must(d.db.Renew(d.ctx, own...))
		d.wantAfter("the third renewal is confirmed", began, 3*time.Second)
	})
}

func TestTheOnlySlotOutlivesEveryEndOfAFunction(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("sekali.share.backoff.ms=0")
		d.put(0, "exits", "panics", "returns", "silent")

		var calls atomic.Int32
		stop := d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
			calls.Add(1)
			if debug.SetPanicOnFault(true) { // like a locked thread, this stays with a goroutine
				t.Error("a job has the goroutine of an earlier one")
			}

			switch fmt.Sprintf("%s:%d", job.Value, job.Count) {
			case "exits:1":
				runtime.Goexit()
			case "panics:1":
				panic("a bug")
			case "silent:1":
				return nil
			}
			return echo(ctx, job)
		})
		d.hasOutputs("exits:2 panics:2 returns:1")

		if stop(); calls.Load() != 6 {
			t.Errorf("the function was called %d times", calls.Load())
		}
	})
}

func TestAJobsProfilerLabelsEndWithIt(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.put(0, "a")
		d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
			pprof.SetGoroutineLabels(pprof.WithLabels(ctx, pprof.Labels("payment", "of one job")))
			return echo(ctx, job)
		})
		d.hasOutputs("a:1")

		var profile strings.Builder
		d.must(pprof.Lookup("goroutine").WriteTo(&profile, 1))
		if strings.Contains(profile.String(), "of one job") {
			t.Error("a goroutine still has the job's label")
		}
	})
}

// Each function returns at the very moment at which its Timeout passes.
func TestAJobAtItsTimeoutIsReportedOnce(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("sekali.share.backoff.ms=0")
		d.put(0, slices.Repeat([]string{"a"}, 200)...)

		stop := d.serve(sekali.WorkOptions{Jobs: 20, Timeout: time.Second}, func(_ context.Context, job *sekali.Job) error {
			if job.Count == 1 {
				time.Sleep(time.Second)
			}
			job.Append("out", sekali.Record{Value: fmt.Appendf(nil, "%03d", job.At.Offset)})
			return nil
		})
		d.settled(0, 0)
		stop()

		var want []string
		for offset := range 200 {
			want = append(want, fmt.Sprintf("%03d", offset))
		}
		d.wantOutputs(want...)
	})
}
