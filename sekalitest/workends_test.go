package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sekali"
	"sekali/internal/front"
	"sekali/sekalitest"
)

// inBubble runs a desk on simulated time, so that backoffs and locks have their real lengths.
func inBubble(t *testing.T, test func(d *desk), o ...sekalitest.Option) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer cancel()

		b := sekalitest.Start(t, append(o, sekalitest.Topic("in", 3), sekalitest.Topic("out", 2))...)
		d := &desk{shop: &shop{t: t, ctx: ctx, Broker: b}}
		d.db = d.connect()
		test(d)
	})
}

func (d *desk) connect() *sekali.DB {
	quiet := sekali.ConnectOptions{Log: slog.New(slog.DiscardHandler)}
	db, err := sekali.Connect(front.WithDial(d.ctx, d.DialContext), d.Addrs(), quiet)
	d.must(err)
	d.t.Cleanup(func() { d.must(db.Close()) })
	return db
}

// ensure creates the queue with settings of the form NAME=VALUE.
func (d *desk) ensure(settings ...string) {
	d.t.Helper()
	given := map[string]string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		given[name] = value
	}
	d.must(d.db.EnsureQueue(d.ctx, "q", "in", given))
}

// settled waits until the queue has these figures, and has passed everything else.
func (d *desk) settled(parked, letters int64) {
	d.t.Helper()
	for {
		q, err := d.db.DescribeQueue(d.ctx, "q")
		if err == nil && q.Depth == parked && q.Parked == parked && q.Letters == letters && q.Dropped == 0 {
			return
		}
		if d.ctx.Err() != nil || q.Letters > letters || q.Dropped > 0 {
			d.t.Fatalf("the queue has %+v, %v; want %d parked and %d letters", q, err, parked, letters)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func (d *desk) wantOutputs(want ...string) {
	d.t.Helper()
	var got []string
	for _, r := range d.Records("out") {
		got = append(got, string(r.Value))
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		d.t.Fatalf("the outputs are %q, want %q", got, want)
	}
}

// call stands for a call to a bank.
func call(ctx context.Context, takes time.Duration) error {
	select {
	case <-time.After(takes):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestWorkStopsGently(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=2")
		d.put(0, "a", "b", "hangs", "slow", "untouched")

		begun, never := make(chan struct{}, 9), make(chan struct{})
		defer close(never)
		gently := sekali.WorkOptions{Jobs: 4, Grace: 40 * time.Second}
		stop := d.serve(gently, func(ctx context.Context, job *sekali.Job) error {
			begun <- struct{}{}
			takes := 35 * time.Second // longer than a lock
			switch string(job.Value) {
			case "hangs":
				<-never
			case "slow":
				takes = time.Hour
			}
			return errors.Join(call(ctx, takes), echo(ctx, job))
		})
		for range 4 {
			<-begun
		}

		asked := time.Now()
		stop()
		if took := time.Since(asked); took < 40*time.Second || took > 46*time.Second {
			d.t.Errorf("the stop took %v", took)
		}
		d.wantOutputs("a:1", "b:1")

		// The interrupted records are back at once, and still have both their deliveries.
		d.must(d.db.Release(d.ctx, d.take("hangs:2 slow:2 untouched:1")...))
		d.serve(sekali.WorkOptions{}, echo)
		d.settled(0, 0)
		d.wantOutputs("a:1", "b:1", "hangs:3", "slow:3", "untouched:2")
	})
}

// lateContext ends its children only when the test says so, as a context with very many does in effect.
type lateContext struct {
	context.Context
	children context.Context
}

func (c lateContext) Value(any) any { return nil } // package context would otherwise find the embedded one

func (c lateContext) AfterFunc(f func()) func() bool { return context.AfterFunc(c.children, f) }

func TestAJobThatSeesTheStopFirstUsesNoDelivery(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=2")
		d.put(0, "a")

		program, stop := context.WithCancel(d.ctx)
		children, endChildren := context.WithCancel(d.ctx)
		defer endChildren()

		ctx := lateContext{program, children}
		err := d.db.Work(ctx, "q", "in", sekali.WorkOptions{Jobs: 1}, func(context.Context, *sekali.Job) error {
			stop()
			time.AfterFunc(time.Millisecond, endChildren)
			return program.Err()
		})
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}

		// The record is back without a backoff, and has a delivery to spare after the next.
		began := time.Now()
		d.must(d.db.Release(d.ctx, d.take("a:2")...))
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the record was away for %v", waited)
		}

		d.serve(sekali.WorkOptions{}, echo)
		d.settled(0, 0)
		d.wantOutputs("a:3")
	})
}

func TestWorkWithoutJobsDoesNotWaitOutItsGrace(t *testing.T) {
	inBubble(t, func(d *desk) {
		stop := d.serve(sekali.WorkOptions{Grace: time.Minute}, echo)
		d.awaitQueue("the worker", func(q sekali.QueueInfo) bool { return q.Waiting == 1 })

		asked := time.Now()
		stop()
		if took := time.Since(asked); took > time.Second {
			d.t.Errorf("the stop took %v", took)
		}
		d.fails(d.db.Work(d.ctx, "q", "in", sekali.WorkOptions{Grace: -1}, echo), sekali.ErrInvalid)
	})
}

func TestPostponingUsesNoDelivery(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=3")
		d.put(0, "a")

		var times []time.Time
		d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
			times = append(times, time.Now())
			switch {
			case job.Count <= 12:
				return errors.Join(echo(ctx, job), sekali.Postpone(200*time.Millisecond))
			case job.Count <= 14:
				return errors.New("the bank is down")
			}
			return echo(ctx, job)
		})
		d.settled(0, 0)
		d.wantOutputs("a:15")

		delays := slices.Repeat([]time.Duration{200 * time.Millisecond}, 12)
		for i, want := range append(delays, 5*time.Second, 10*time.Second) {
			if got := times[i+1].Sub(times[i]); got < want || got > want+want/4+100*time.Millisecond {
				d.t.Errorf("delivery %d comes after %v, want %v", i+2, got, want)
			}
		}
	})
}

func TestJobsThatFailTogetherReturnApart(t *testing.T) {
	for name, ensures := range map[string]bool{"the queue's backoff": true, "the worker's backoff": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				if ensures {
					d.ensure()
				}
				d.put(0, slices.Repeat([]string{"a"}, 40)...)

				var mu sync.Mutex
				var failed, back []time.Time
				d.serve(sekali.WorkOptions{Jobs: 40}, func(_ context.Context, job *sekali.Job) error {
					mu.Lock()
					defer mu.Unlock()
					if job.Count == 1 {
						failed = append(failed, time.Now())
						return errors.New("the bank is down")
					}
					back = append(back, time.Now())
					return nil
				})
				d.settled(0, 0)

				first, last := back[0].Sub(failed[39]), back[39].Sub(failed[39])
				if first < 5*time.Second || last-first < 600*time.Millisecond || last > 6400*time.Millisecond {
					d.t.Errorf("they return after %v to %v", first, last)
				}
			})
		})
	}
}

func TestARecordThatEndsItsProcessTakesNoOtherWithIt(t *testing.T) {
	for _, c := range []struct{ nodes, limit int }{{1, 2}, {3, 3}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inBubble(t, func(d *desk) {
				d.ensure(fmt.Sprint("share.delivery.count.limit=", c.limit), "sekali.share.backoff.ms=1000",
					"share.record.lock.duration.ms=1500")
				d.put(0, "a", "b", "poison", "c")
				d.put(1, "d", "e")

				ctx, stop := context.WithCancel(d.ctx)
				var supervisor sync.WaitGroup
				defer supervisor.Wait()
				defer stop()
				supervisor.Go(func() {
					for ctx.Err() == nil {
						db := d.connect()
						_ = db.Work(ctx, "q", "in", sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
							if string(job.Value) == "poison" {
								return errors.Join(call(ctx, 500*time.Millisecond), db.Close())
							}
							job.Append("out", job.Record)
							return call(ctx, 4*time.Second)
						})
					}
				})

				d.settled(0, 1)
				d.wantOutputs("a", "b", "c", "d", "e")
			}, sekalitest.Nodes(c.nodes), sekalitest.Set("group.share.min.record.lock.duration.ms", "1000"))
		})
	}
}

// A worker that always has other work must still get to a last delivery, and no other worker pauses for that.
func TestOneBusyWorkerMakesRoomForALastDelivery(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure("share.delivery.count.limit=2")
		d.put(0, "fails")
		d.must(d.db.Release(d.ctx, d.take("fails:1")...))
		d.put(1, slices.Repeat([]string{"other"}, 60)...)

		var running [2]atomic.Int32
		var begun atomic.Int32
		beside := make(chan [2]int32, 1)
		for i := range running {
			worker := *d
			worker.db = d.connect()
			worker.serve(sekali.WorkOptions{Jobs: 4}, func(ctx context.Context, job *sekali.Job) error {
				if job.Count == 2 {
					err := call(ctx, 3500*time.Millisecond)
					beside <- [2]int32{running[i].Load(), running[1-i].Load()}
					return err
				}

				running[i].Add(1)
				defer running[i].Add(-1)
				return call(ctx, 3*time.Second+time.Duration(begun.Add(1))*37*time.Millisecond)
			})
		}

		if got := <-beside; got[0] != 0 || got[1] < 3 {
			d.t.Errorf("beside the last delivery, its worker runs %d jobs and the other %d", got[0], got[1])
		}
	})
}

func TestOneBadJobCostsNoOtherRecord(t *testing.T) {
	never := func(ctx context.Context, ended <-chan struct{}) error { <-ended; return nil }
	for reason, bad := range map[string]func(context.Context, <-chan struct{}) error{
		"longer than the worker's Timeout": never,
		"runtime.Goexit":                   func(context.Context, <-chan struct{}) error { runtime.Goexit(); return nil },
		"nil pointer":                      func(context.Context, <-chan struct{}) error { return (*fs.PathError)(nil) },
	} {
		t.Run(reason, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				d.ensure("share.delivery.count.limit=4", "sekali.share.backoff.ms=100")
				d.put(0, "bad")

				ended := make(chan struct{})
				defer close(ended)
				d.serve(sekali.WorkOptions{Jobs: 2, Timeout: time.Second}, func(ctx context.Context, job *sekali.Job) error {
					if string(job.Value) == "bad" {
						return bad(ctx, ended)
					}
					return echo(ctx, job)
				})
				d.settled(0, 1)

				d.put(0, "good")
				d.settled(0, 1)
				d.wantOutputs("good:1")
				if got, err := d.db.Letters(d.ctx, "q", sekali.LetterOptions{Reason: reason}); len(got) != 1 {
					d.t.Errorf("the letters with that reason are %v, %v", got, err)
				}
			})
		})
	}
}

func TestAnOutputForAMissingTopicLetsOtherJobsFinish(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.put(0, "none", "out", "out", "out")
		work := func(ctx context.Context, job *sekali.Job) error {
			job.Append(string(job.Value), sekali.Record{Value: fmt.Append(nil, job.Count)})
			if string(job.Value) == "none" {
				return nil
			}
			return call(ctx, time.Second)
		}

		d.fails(d.db.Work(d.ctx, "q", "in", sekali.WorkOptions{Jobs: 2}, work), sekali.ErrNotFound)
		d.wantOutputs("1")

		d.fails(d.db.Work(d.ctx, "q", "in", sekali.WorkOptions{Jobs: 1}, work), sekali.ErrNotFound)
		d.wantOutputs("1", "1", "1")
	})
}

func TestWorkKeepsWhatItGivesUp(t *testing.T) {
	const tooLong = 11 * 365 * 24 * time.Hour
	results := map[string]error{
		"rejected":  sekali.Reject(errors.New("closed")),
		"retried":   sekali.RetryAfter(tooLong, errors.New("later")),
		"postponed": sekali.Postpone(tooLong),
	}

	for name, c := range map[string]struct{ parked, letters int64 }{"parked": {3, 0}, "letters": {0, 3}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				if c.letters > 0 {
					d.ensure()
				} else {
					d.ensure("errors.deadletterqueue.topic.name=")
				}
				d.put(0, "postponed", "rejected", "retried")

				d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
					if job.Count == 1 {
						return results[string(job.Value)]
					}
					return echo(ctx, job)
				})
				d.settled(c.parked, c.letters)
				time.Sleep(10 * time.Second) // a backoff would be over
				d.wantOutputs()

				letters, err := d.db.Letters(d.ctx, "q", sekali.LetterOptions{})
				d.must(err, d.db.Redrive(d.ctx, "q", letters...))
				d.settled(0, 0)
				d.wantOutputs("postponed:2", "rejected:2", "retried:2")
			})
		})
	}
}

// A delay that is rejected parks its record even here, since the job has not given that up.
func TestRejectDropsWhereNobodyAskedToKeep(t *testing.T) {
	for name, settings := range map[string][]string{
		"created by Work": nil,
		"without parking": {"errors.deadletterqueue.topic.name=", "sekali.share.park.enable=false"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(d *desk) {
				if settings != nil {
					d.ensure(settings...)
				}
				d.put(0, "rejected", "retried")

				d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
					if string(job.Value) == "retried" {
						return sekali.RetryAfter(11*365*24*time.Hour, errors.New("later"))
					}
					return sekali.Reject(errors.New("closed"))
				})

				var q sekali.QueueInfo
				for d.ctx.Err() == nil && q.Parked+q.Dropped < 2 {
					time.Sleep(500 * time.Millisecond)
					q, _ = d.db.DescribeQueue(d.ctx, "q") // it fails until Work has created the queue
				}
				if q.Dropped != 1 || q.Parked != 1 || q.Depth != 1 {
					d.t.Errorf("the queue has %+v, want one record dropped and one parked", q)
				}
			})
		})
	}
}

func TestWorkRunsNoJobAtALevelThatMayRejectItsVerdict(t *testing.T) {
	for _, level := range []string{"4", "5"} {
		inBubble(t, func(d *desk) {
			d.put(0, "a")

			ctx, cancel := context.WithCancel(d.ctx)
			defer cancel()
			err := d.db.Work(ctx, "q", "in", sekali.WorkOptions{}, func(context.Context, *sekali.Job) error {
				d.t.Errorf("a job runs at level %s", level)
				cancel()
				return nil
			})
			d.fails(err, errors.ErrUnsupported)
		}, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", level))
	}
}

func TestAQueueServesOnlyItsTopic(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		_, err := d.db.Append(d.ctx, "out", sekali.Record{Value: []byte("a")})
		d.must(err)

		err = d.db.Work(d.ctx, "q", "out", sekali.WorkOptions{}, func(context.Context, *sekali.Job) error {
			return sekali.Reject(nil)
		})
		d.fails(err, sekali.ErrInvalid)
		d.settled(0, 0)

		// A worker can create a queue only on a topic without a created one. That queue cannot go on to such a topic.
		_, err = d.db.Take(d.ctx, "any", "in", sekali.TakeOptions{})
		d.fails(err, sekali.ErrNotFound)
		_, err = d.db.Take(d.ctx, "any", "out", sekali.TakeOptions{})
		d.must(err)
		_, err = d.db.Take(d.ctx, "any", "in", sekali.TakeOptions{})
		d.fails(err, sekali.ErrInvalid)
	}, sekalitest.Nodes(3))
}

func TestPauseOutlastsARestart(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) {
			inBubble(t, func(d *desk) {
				d.fails(d.db.PauseQueue(d.ctx, "q"), sekali.ErrNotFound)
				d.ensure()
				d.put(0, "a", "b")
				held := d.take("a:1")

				d.must(d.db.PauseQueue(d.ctx, "q"), d.db.PauseQueue(d.ctx, "q"))
				time.Sleep(time.Second) // for the other nodes
				d.must(d.db.Accept(d.ctx, held...))
				d.serve(sekali.WorkOptions{}, echo)
				d.Kill()
				d.Restart()
				d.ensure() // as a worker does at its start
				d.put(1, "c")

				time.Sleep(10 * time.Second)
				d.wantOutputs()
				if q, err := d.db.DescribeQueue(d.ctx, "q"); !q.Paused || q.Depth != 2 {
					d.t.Errorf("the queue has %+v, %v", q, err)
				}

				d.must(d.db.ResumeQueue(d.ctx, "q"))
				d.settled(0, 0)
				d.wantOutputs("b:1", "c:1")
			}, sekalitest.Nodes(nodes))
		})
	}
}

func TestPauseNeedsLevel6(t *testing.T) {
	inBubble(t, func(d *desk) {
		d.ensure()
		d.must(d.db.ResumeQueue(d.ctx, "q"))
		err := d.db.PauseQueue(d.ctx, "q")
		if !errors.Is(err, sekali.ErrInvalid) || !strings.Contains(err.Error(), "level is 5") {
			d.t.Errorf("at level 5: %v", err)
		}
	}, sekalitest.Nodes(3), sekalitest.Set("sekali.cluster.level.max", "5"))
}
