package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali/internal/access/quota"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/jobs"
	frontstate "sekali/internal/front/state"
	frontworker "sekali/internal/front/worker"
	"sekali/internal/health/diagnosis"
	"sekali/internal/share"
)

const dueAgeMetric = "sekali_queue_due_age_seconds"

type jobFunc = func(context.Context, jobs.Delivery) ([]jobs.Output, error)

// supervise restarts a program until the test ends.
func supervise(t *testing.T, pause time.Duration, run func(context.Context) error) {
	ctx, ended := t.Context(), make(chan struct{})
	t.Cleanup(func() { <-ended })

	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			_ = run(ctx)
			clock.SleepUnless(clock.Real(), pause, ctx.Done())
		}
	}()
}

// superviseQueue runs a worker for the queue q on the topic t.
func superviseQueue(t *testing.T, c front.Caller, work jobFunc) {
	supervise(t, time.Second, func(ctx context.Context) error {
		return jobs.Run(ctx, jobs.Config{Caller: c, Queue: "q", Topic: "t", Jobs: 4, Timeout: time.Hour, Work: work,
			Log: slog.New(slog.DiscardHandler), Clock: clock.Real()})
	})
}

func jobWriting(topic string, bytes int) jobFunc {
	return func(context.Context, jobs.Delivery) ([]jobs.Output, error) {
		value := make([]byte, bytes)
		_, err := rand.Read(value)
		return []jobs.Output{{Topic: topic, Records: []front.Record{{Value: value}}}}, err
	}
}

func TestAQueueThatFinishesNoJobStandsStill(t *testing.T) {
	fails := func(context.Context, jobs.Delivery) ([]jobs.Output, error) { return nil, errors.New("no bank") }
	for name, c := range map[string]struct {
		work jobFunc
		jobs int
	}{
		"every job fails":           {fails, 5},
		"every output is too large": {jobWriting("out", 4096), 5},
		"the output is misspelt":    {jobWriting("otu", 1), 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := startWatched(t)
			frontWant(t, "create", r.c.EnsureTopic(r.ctx, "out", 1, map[string]string{"max.message.bytes": "1024"}), nil)
			superviseQueue(t, r.c, c.work)
			r.add(make([]time.Duration, c.jobs)...)

			time.Sleep(3 * time.Minute)
			for range 14 {
				q := r.describedQueue("q")
				if cause := diagnosis.Cause(q.Cause); cause != diagnosis.Failures && cause != diagnosis.Rejected {
					t.Fatalf("the queue is described as %+v", q)
				}
				r.page("").has("!"+allClear, "!No warnings", `queue "q" is behind`)
				time.Sleep(time.Minute)
			}
			wantGauge(r.node, dueAgeMetric, "q", 901, 1100) // the alert is due
		})
	}
}

func TestTheFirstFinishedJobEndsAQueuesFailures(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		back := time.Now().Add(2 * time.Minute)
		superviseQueue(t, r.c, func(context.Context, jobs.Delivery) ([]jobs.Output, error) {
			if time.Now().Before(back) {
				return nil, errors.New("no bank")
			}
			return nil, nil
		})

		for end := int64(2); time.Now().Before(back.Add(-10 * time.Second)); end += 2 {
			r.transact(nil, end) // its marker is no finished job
			time.Sleep(5 * time.Second)
		}
		r.wantStalled("q", diagnosis.Failures)

		time.Sleep(time.Until(back))
		r.add(0)
		time.Sleep(5 * time.Second)
		r.wantMoving("q")
	})
}

func TestANewCoordinatorDoesNotKnowWhetherJobsKeepFailing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		end := func(count int, v front.Verdict) {
			got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: count, Wait: time.Second})
			frontWant(t, "take", err, nil)
			frontWant(t, "settle", r.c.Settle(r.ctx, v, got.Receipts...), nil)
		}

		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		r.add(0, 0, 0)
		for _, delay := range []time.Duration{10 * time.Second, 10 * time.Minute} {
			end(3, front.Verdict{Ack: front.Release, Delay: &delay})
			time.Sleep(40 * time.Second)
		}
		r.wantStalled("q", diagnosis.Failures)

		r = r.restarted(t)
		r.ctx = t.Context()
		r.describedQueue("q")
		time.Sleep(30 * time.Second)
		r.wantStalled("q", diagnosis.Unknown)
		r.page("").has("!"+allClear, `queue "q" may be behind`)
		const doubt = "It is unknown whether the records from offset 0 of t-0 wait. Failed jobs wait for a retry"
		if got := r.describedQueue("q").Diagnosis; !strings.HasPrefix(got, doubt) {
			t.Errorf("the diagnosis is %q", got)
		}

		r.add(0)
		time.Sleep(2 * time.Minute)
		r.wantStalled("q", diagnosis.NoWorker)
		end(1, front.Verdict{Ack: front.Release, Delay: new(10 * time.Minute)})
		time.Sleep(30 * time.Second)
		r.wantStalled("q", diagnosis.Unknown)

		r.add(0)
		end(1, front.Verdict{Ack: front.Accept})
		r.wantMoving("q")
	})
}

func TestPoisonAndPendingJobsAreNoStandstill(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		superviseQueue(t, r.c, func(_ context.Context, d jobs.Delivery) ([]jobs.Output, error) {
			switch {
			case d.At.Offset == 4:
				return nil, errors.New("poison")
			case d.At.Offset > 4:
				return nil, &jobs.Failure{Ack: front.Postpone, Delay: new(10 * time.Second)}
			}
			return nil, nil
		})
		r.add(make([]time.Duration, 10)...)
		r.schedule(5, 1)

		for range 20 {
			time.Sleep(time.Minute)
			r.wantMoving("q")
		}
	})
}

func (r behindNode) wantMoving(queue string) {
	r.t.Helper()
	r.page("").has(fmt.Sprintf("!queue %q is behind", queue), "!no all-clear")
	wantGauge(r.node, dueAgeMetric, queue, 0, 1)
	if q := r.describedQueue(queue); q.Cause != "" {
		r.t.Errorf("the queue is described as %+v", q)
	}
}

// schedule appends jobs that are due in five hours, each in a batch of its own.
func (r behindNode) schedule(count, bytes int) {
	due := front.Header{Name: share.NotBeforeHeader, Value: fmt.Append(nil, time.Now().Add(5*time.Hour).UnixMilli())}
	record := front.Record{Value: make([]byte, bytes), Headers: []front.Header{due}}
	_, err := rand.Read(record.Value)
	frontWant(r.t, "noise", err, nil)

	for range count {
		frontWant(r.t, "append", frontAppend(r.ctx, r.c, "t", []front.Record{record}), nil)
	}
}

func TestADueJobIsFoundBehindManyScheduledOnes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		r.schedule(40, 256<<10)
		wantGauge(r.node, dueAgeMetric, "q", 0, 0)

		r.schedule(40, 256<<10)
		r.add(0)
		time.Sleep(2 * time.Second)
		if age := scrape(t, r.metrics)[dueAgeMetric+`{group="q"}`]; age < 2 {
			t.Errorf("the due age is %v", age)
		}
	})
}

func TestAWorkerThatHangsInItsJobsOutlastsItsCoordinator(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		frontWant(t, "begin", r.c.BeginQueue(r.ctx, "q", "t"), nil)
		r.add(0, 0)
		got, err := r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: time.Second})
		frontWant(t, "take", err, nil)

		r = r.restarted(t)
		r.ctx = t.Context()
		for range 12 {
			time.Sleep(10 * time.Second)
			frontWant(t, "renew", r.c.Acknowledge(r.ctx, front.Renew, got.Receipts...), nil)
		}
		r.wantStalled("q", diagnosis.NoProgress)
	})
}

func TestAThrottledQueueWorkerIsNotMissing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, frontConfig)
		n := c.coordinator("q")
		r := behindNode{node: n, ctx: t.Context(), c: n.Front().As(front.Owner)}
		for _, topic := range []string{"t", "out"} {
			c.create(topic, 1, n.nodeID) // so the quota also holds up the worker's calls to the queue
		}
		n.setQuota("client-id=sekali-front", quota.Produce, 10)

		remote, _ := c.connectFront()
		superviseQueue(t, remote, jobWriting("out", 4096))
		r.add(make([]time.Duration, 40)...)

		throttled := false
		for range 30 {
			time.Sleep(10 * time.Second)
			q := r.describedQueue("q")
			throttled = throttled || q.Cause == string(diagnosis.Throttled)
			if q.Cause == string(diagnosis.NoWorker) {
				t.Fatalf("the queue is described as %+v", q)
			}
		}
		if !throttled {
			t.Error("the quota is never named")
		}
	})
}

// A pass of the expiry comes a minute after the start, between two crashes.
func TestAGroupThatCrashesAtItsFirstRecordOutlastsTheExpiry(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0, 0)
		crash := func(context.Context, *front.Tx, *frontstate.Change, []front.Stored) error { return errors.New("bad") }
		supervise(t, 23*time.Second, func(ctx context.Context) error {
			return frontworker.Run(ctx, frontworker.Config{Caller: r.c, Group: "g", Topic: "t", Process: crash,
				Timeout: 10 * time.Second, Log: slog.New(slog.DiscardHandler), Clock: clock.Real()})
		})

		time.Sleep(30 * time.Second)
		for i := range 30 {
			time.Sleep(2 * time.Second)
			if said := metricsStatement(scrape(t, r.metrics), "g"); !said.waits {
				t.Fatalf("after %d s the metrics say %+v", 32+2*i, said)
			}
		}
	})
}

func TestJobsThatFailAgainAfterARestartAreDueSinceThen(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		fail := func() {
			got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 3, Wait: time.Second}))
			later := front.Verdict{Ack: front.Release, Delay: new(time.Minute)}
			frontWant(t, "release", r.c.Settle(r.ctx, later, got.Receipts...), nil)
		}

		r.add(0, 0, 0)
		fail()
		r.restart(t)
		r.describedQueue("q")
		time.Sleep(time.Minute + time.Second)

		fail()
		r.wantDueFor("q", time.Minute)
	})
}

func TestJobsThatFailForTheFirstTimeAfterARestartHaveNoAge(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		for range 2 {
			r.restart(t)
			time.Sleep(time.Minute)

			r.add(0, 0, 0)
			got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 3, Wait: time.Second}))
			later := front.Verdict{Ack: front.Release, Delay: new(time.Hour)}
			frontWant(t, "release", r.c.Settle(r.ctx, later, got.Receipts...), nil)
		}
		r.wantDueFor("q", 0)
	})
}

func TestAWorkerThatOnlyRenewsIsAMemberAfterARestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0)
		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{Wait: time.Second}))

		r.restart(t)
		frontWant(t, "renew", r.c.Acknowledge(r.ctx, front.Renew, got.Receipts...), nil)
		if members := must(r.c.QueueMembers(r.ctx, "q")).Members; len(members) != 1 {
			t.Errorf("the members are %+v", members)
		}
	})
}

func TestARejectedRenewalMakesNoMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.add(0)
		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{Wait: time.Second}))
		frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)

		r.restart(t)
		if err := r.c.Acknowledge(r.ctx, front.Renew, got.Receipts...); err == nil {
			t.Error("a finished job was renewed")
		}
		if members := must(r.c.QueueMembers(r.ctx, "q")).Members; len(members) != 0 {
			t.Errorf("the members are %+v", members)
		}
	})
}
