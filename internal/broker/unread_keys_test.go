package broker

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/front"
	"sekali/internal/front/queueadmin"
	"sekali/internal/share"
	"sekali/internal/vfs"
)

const dueRecordsMetric = "sekali_queue_due_records"

// addKeyed appends so many jobs with one key to the topic t.
func (r behindNode) addKeyed(key string, jobs int) {
	r.t.Helper()
	job := front.Record{Key: []byte(key), Value: make([]byte, 100)}
	frontWant(r.t, "append", frontAppend(r.ctx, r.c, "t", slices.Repeat([]front.Record{job}, jobs)), nil)
}

func (r behindNode) createOrdered(queue string) {
	must(queueadmin.Ensure(r.ctx, r.c, queue, "t", map[string]string{share.OrderedSetting: "true"}))
}

// delayNext takes the next job of a queue and gives it back for a while. Then the worker leaves.
func (r behindNode) delayNext(queue string, delay time.Duration) {
	r.t.Helper()
	got := must(r.c.Take(r.ctx, queue, "t", front.TakeOptions{MaxRecords: 1, Wait: 10 * time.Second}))
	frontWant(r.t, "release", r.c.Settle(r.ctx, front.Verdict{Ack: front.Release, Delay: &delay}, got.Receipts...), nil)
	r.c.Leave()
}

// block makes an ordered queue whose first job waits for five minutes, with so many others behind its key.
func (r behindNode) block(queue string, behind int) {
	r.t.Helper()
	r.createOrdered(queue)
	r.addKeyed("blocked", 1+behind)
	r.delayNext(queue, 5*time.Minute)
	time.Sleep(20 * time.Second)
}

func (r *behindNode) restart(t *testing.T) {
	*r = r.restarted(t)
	r.ctx = t.Context()
}

func (r behindNode) dueAge(queue string) (_ time.Duration, known bool) {
	seconds, known := scrape(r.t, r.metrics)[fmt.Sprintf("%s{group=%q}", dueAgeMetric, queue)]
	return time.Duration(seconds * float64(time.Second)), known
}

// wantNothingDue lets the age be unknown for a few seconds, but never above 0.
func (r behindNode) wantNothingDue(queue string) {
	r.t.Helper()
	for i := range 30 {
		if age, known := r.dueAge(queue); age > 0 || !known && i >= 10 {
			r.t.Fatalf("after %v the due age is %v (known: %v)", time.Duration(i)*time.Second/2, age, known)
		}
		if due := scrape(r.t, r.metrics)[fmt.Sprintf("%s{group=%q}", dueRecordsMetric, queue)]; due > 0 {
			r.t.Fatalf("after %v, %v records are due", time.Duration(i)*time.Second/2, due)
		}
		time.Sleep(time.Second / 2)
	}

	wantGauge(r.node, dueRecordsMetric, queue, 0, 0)
	wantGauge(r.node, "sekali_queue_waiting_workers", queue, 0, 0)
	if members := must(r.c.QueueMembers(r.ctx, queue)).Members; len(members) > 0 {
		r.t.Errorf("the queue has the members %+v", members)
	}
}

func (r behindNode) wantDueFor(queue string, want time.Duration) {
	r.t.Helper()
	if age, _ := r.dueAge(queue); (age - want).Abs() > 2*time.Second {
		r.t.Errorf("the due age is %v, want %v", age, want)
	}
}

func TestJobsBehindAKeyAreNotDueWithoutAWorker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.block("q", 5000)
		r.wantNothingDue("q")

		for _, paused := range []bool{true, false} {
			must(queueadmin.SetPaused(r.ctx, r.c, "q", paused))
			r.restart(t)
			r.wantNothingDue("q")

			r.addKeyed("blocked", 10)
			r.wantNothingDue("q")
		}

		r.addKeyed("free", 1)
		time.Sleep(time.Minute)
		r.wantDueFor("q", time.Minute)
	})
}

// The worker's only fetch has stopped at the first job, so the queue has not come to the others.
func TestJobsBehindARetryAreNotDueSinceTheirTimestamps(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.createOrdered("q")
		r.addKeyed("blocked", 5000)
		time.Sleep(2 * time.Minute)
		r.delayNext("q", time.Millisecond)

		for since := time.Duration(0); since < 10*time.Second; since += time.Second / 4 {
			if age, _ := r.dueAge("q"); age > since {
				t.Fatalf("%v after the delay, the due age is %v", since, age)
			}
			time.Sleep(time.Second / 4)
		}
		r.wantDueFor("q", 10*time.Second)
	})
}

func TestWorkersThatAreBusyWithRetriesLeaveTheDueAgeKnown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.createOrdered("q")
		fillKeyed(t, r.c, 0, 100, 100)
		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 100}))
		soon := front.Verdict{Ack: front.Release, Delay: new(time.Millisecond)}
		frontWant(t, "release", r.c.Settle(r.ctx, soon, got.Receipts...), nil)

		for i := range 40 {
			time.Sleep(time.Second / 2)
			r.addKeyed("0/99", 1)
			got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1}))
			frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)

			if age, known := r.dueAge("q"); !known || age < time.Duration(i)*time.Second/2 {
				t.Fatalf("after %d retries the due age is %v (known: %v)", i+1, age, known)
			}
		}
	})
}

func TestJobsBehindAKeyAreNotDueAtTheNextCoordinator(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, id := startTrio(t, frontConfig), groupIn(0, "q")
		at := func(n *node) behindNode {
			return behindNode{node: n, ctx: t.Context(), c: n.Front().As(front.Owner)}
		}
		first := c.coordinator(id)
		c.create("t", 1, first.nodeID%3+1)
		at(first).block(id, 100)

		c.kill(first.nodeID)
		at(c.coordinator(id)).wantNothingDue(id)
	})
}

func TestARetryBeforeBlockedJobsIsDueSinceItsDelayAfterARestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.block("q", 5000)
		time.Sleep(5*time.Minute + 40*time.Second)

		r.restart(t)
		time.Sleep(time.Minute)
		r.wantDueFor("q", 2*time.Minute)

		// The node stops while a worker has the retry, and the worker then gives it back.
		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1}))
		r.restart(t)
		atOnce := front.Verdict{Ack: front.Release, Delay: new(time.Duration(0))}
		frontWant(t, "release", r.c.Settle(r.ctx, atOnce, got.Receipts...), nil)
		time.Sleep(time.Minute)
		r.wantDueFor("q", 3*time.Minute)
	})
}

func notBefore(delay time.Duration) []front.Header {
	return []front.Header{{Name: share.NotBeforeHeader, Value: fmt.Append(nil, time.Now().Add(delay).UnixMilli())}}
}

// scheduleKeyed appends a job for each key, which is due after a delay.
func (r behindNode) scheduleKeyed(delay time.Duration, keys ...string) {
	r.t.Helper()
	for _, key := range keys {
		job := front.Record{Key: []byte(key), Headers: notBefore(delay)}
		frontWant(r.t, "append", frontAppend(r.ctx, r.c, "t", []front.Record{job}), nil)
	}
}

func TestScheduledJobsAreNotCountedWhileAWorkerIsBusy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.addKeyed("a", 10)
		r.scheduleKeyed(20*time.Second, "b", "b", "b")

		for done := range 3 {
			got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: 10 * time.Second}))
			wantGauge(r.node, dueRecordsMetric, "q", float64(10-done), float64(10-done))
			frontWant(t, "accept", r.c.Acknowledge(r.ctx, front.Accept, got.Receipts...), nil)
		}

		time.Sleep(20 * time.Second)
		wantGauge(r.node, dueRecordsMetric, "q", 10, 10)
	})
}

func TestOneJobOfEachFreeKeyIsCounted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.createOrdered("q")
		for _, key := range []string{"a", "b", "a", "c", "b"} {
			r.addKeyed(key, 100)
		}
		wantGauge(r.node, dueRecordsMetric, "q", 3, 3)

		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 1, Wait: 10 * time.Second}))
		wantGauge(r.node, dueRecordsMetric, "q", 3, 3)

		later := front.Verdict{Ack: front.Release, Delay: new(time.Hour)}
		frontWant(t, "release", r.c.Settle(r.ctx, later, got.Receipts...), nil)
		wantGauge(r.node, dueRecordsMetric, "q", 2, 2)

		r.restart(t)
		time.Sleep(3 * time.Second)
		wantGauge(r.node, dueRecordsMetric, "q", 2, 2)
	})
}

func TestAScheduledJobBehindAKeyIsNeverDue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := startWatched(t)
		r.createOrdered("q")
		r.addKeyed("blocked", 1)
		r.scheduleKeyed(5*time.Second, "blocked", "blocked")
		r.scheduleKeyed(30*time.Second, "free", "free")

		got := must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{MaxRecords: 10, Wait: 10 * time.Second}))
		later := front.Verdict{Ack: front.Release, Delay: new(time.Hour)}
		frontWant(t, "release", r.c.Settle(r.ctx, later, got.Receipts...), nil)
		r.c.Leave()
		r.wantNothingDue("q")

		time.Sleep(25 * time.Second)
		wantGauge(r.node, dueRecordsMetric, "q", 1, 1)
		r.wantDueFor("q", 10*time.Second)
	})
}

func TestADamagedBatchBehindBlockedJobsIsDue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		disk := vfs.NewMem()
		r := startBehind(t, func(c *Config) { c.Store.FS = disk })
		r.ctx = t.Context()
		r.block("q", 0)
		r.addKeyed("blocked", 10)
		r.addKeyed("free", 10)

		log := must(disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0))
		must(log.WriteAt([]byte{7}, 2000))
		frontWant(t, "damage", errors.Join(log.Datasync(), log.Close()), nil)

		time.Sleep(2 * time.Minute)
		wantGauge(r.node, dueAgeMetric, "q", 60, 120)
	})
}

// No worker can get a job that lies beyond the look-ahead, but one may be waiting there.
func TestJobsBeyondTheLookAheadHaveAnAgeButAreNotCounted(t *testing.T) {
	for name, delay := range map[string]time.Duration{"undelivered": 0, "scheduled": 15 * time.Second} {
		runInBubble(t, name, func(t *testing.T) {
			r := startWatched(t)
			r.createOrdered("q")
			r.addKeyed("blocked", 1)

			job := front.Record{Key: []byte("blocked"), Headers: notBefore(delay)}
			jobs := slices.Repeat([]front.Record{job}, share.LookAhead/10)
			for range 15 {
				frontWant(t, "append", frontAppend(r.ctx, r.c, "t", jobs), nil)
			}

			r.delayNext("q", time.Hour)
			if delay > 0 { // a fetch sets them aside
				must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{Wait: 5 * time.Second}))
			}

			time.Sleep(time.Minute)
			wantGauge(r.node, dueAgeMetric, "q", 30, 90)
			wantGauge(r.node, dueRecordsMetric, "q", 0, 0)

			must(r.c.Take(r.ctx, "q", "t", front.TakeOptions{Wait: 5 * time.Second}))
			r.c.Leave()
			time.Sleep(time.Minute)
			if next := r.describedQueue("q").NextStep; !strings.HasPrefix(next, "More workers do not help") {
				t.Errorf("the next step is %q", next)
			}
		})
	}
}
