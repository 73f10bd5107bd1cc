package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// serve runs Work until stop is called, or the test ends.
func (d *desk) serve(o sekali.WorkOptions, fn func(context.Context, *sekali.Job) error) (stop func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := d.db.Work(ctx, "q", "in", o, fn); !errors.Is(err, context.Canceled) {
			d.t.Errorf("the worker ended: %v", err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	d.t.Cleanup(stop)
	return stop
}

// echo outputs VALUE:COUNT, and then reuses its buffer.
func echo(_ context.Context, job *sekali.Job) error {
	value := fmt.Appendf(nil, "%s:%d", job.Value, job.Count)
	job.Append("out", sekali.Record{Value: value})
	clear(value)
	return nil
}

func openDeskWithShortLocks(t *testing.T) *desk {
	d := openDesk(t, sekalitest.Set("group.share.min.record.lock.duration.ms", "1000"))
	d.set("share.record.lock.duration.ms", "2000")
	return d
}

func TestWorkRunsLongJobsAtOnce(t *testing.T) {
	d := openDeskWithShortLocks(t)
	d.put(0, "a", "b", "c", "d")
	var begun atomic.Int32
	waiting, finish := context.WithCancel(d.ctx)
	defer finish()
	d.serve(sekali.WorkOptions{Jobs: 3}, func(ctx context.Context, job *sekali.Job) error {
		begun.Add(1)
		<-waiting.Done()
		return echo(ctx, job)
	})
	d.await("three jobs", func() bool { return begun.Load() == 3 })
	d.take("d:1")
	d.must(d.db.Accept(d.ctx, d.take("d:2")...)) // a younger lock has expired
	finish()
	d.drained("a:1", "b:1", "c:1")
}

func TestWorkRetriesFailedJobs(t *testing.T) {
	d := openDesk(t)
	d.set("sekali.share.backoff.ms", "1")
	d.put(0, "error", "hangs", "large", "panic", "reject", "silent")
	d.serve(sekali.WorkOptions{Timeout: time.Second}, func(ctx context.Context, job *sekali.Job) error {
		if string(job.Value) == "silent" {
			return nil
		}
		if err := echo(ctx, job); job.Count > 1 {
			return err
		}
		switch string(job.Value) {
		case "error":
			return errors.New("the bank is down")
		case "hangs":
			<-ctx.Done()
		case "large":
			job.Append("out", sekali.Record{Value: make([]byte, 2<<20)})
		case "panic":
			panic("a bug")
		case "reject":
			return fmt.Errorf("wrapped: %w", sekali.Reject(nil))
		}
		return nil
	})
	d.drained("error:2", "hangs:2", "large:2", "panic:2")
}

func TestWorkWaitsOutAnOutage(t *testing.T) {
	d := openDesk(t)
	d.put(0, "a")
	d.Inject(sekalitest.Rule{Request: kmsg.ShareFetch, Times: 3, Do: sekalitest.Refuse(kerr.KafkaStorageError.Code)})
	d.Inject(sekalitest.Rule{Request: kmsg.EndTxn, Do: sekalitest.LoseAnswer})
	d.Inject(sekalitest.Rule{Topic: "out", Do: sekalitest.Refuse(kerr.InvalidProducerEpoch.Code)})
	killed := d.Inject(sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: sekalitest.KillAfter})
	d.serve(sekali.WorkOptions{}, echo)
	killed.Wait()
	d.Restart()
	d.drained("a:1")
}

func TestWorkStopsWithoutLosingItsRecord(t *testing.T) {
	d := openDesk(t)
	d.set("share.delivery.count.limit", "2")
	d.put(0, "a")
	d.fails(d.db.Work(d.ctx, "q", "none", sekali.WorkOptions{}, echo), sekali.ErrNotFound)
	d.fails(d.db.Work(d.ctx, "q", "in", sekali.WorkOptions{Jobs: -1}, echo), sekali.ErrInvalid)
	d.fails(d.db.Work(d.ctx, "q", "in", sekali.WorkOptions{Jobs: 1}, func(_ context.Context, job *sekali.Job) error {
		job.Append("none", job.Record)
		return nil
	}), sekali.ErrNotFound)
	ctx, stop := context.WithCancel(d.ctx)
	defer stop()
	d.fails(d.db.Work(ctx, "q", "in", sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
		stop()
		return echo(ctx, job)
	}), context.Canceled)
	d.serve(sekali.WorkOptions{}, echo)
	d.drained("a:3")
}

func TestWorkEndsAJobThatLostItsLock(t *testing.T) {
	d := openDeskWithShortLocks(t)
	d.put(0, "a")
	d.Inject(sekalitest.Rule{Request: kmsg.ShareAcknowledge, Times: -1,
		Do: sekalitest.Refuse(kerr.InvalidRecordState.Code)})
	d.serve(sekali.WorkOptions{Jobs: 1}, func(ctx context.Context, job *sekali.Job) error {
		if job.Count == 1 {
			if <-ctx.Done(); !errors.Is(context.Cause(ctx), sekali.ErrLockLost) {
				t.Errorf("the job ended because of %v", context.Cause(ctx))
			}
		}
		return echo(ctx, job)
	})
	d.drained("a:2")
}

func TestWriterTimeout(t *testing.T) {
	d := openDesk(t)
	_, err := d.db.NewWriter(d.ctx, "long", sekali.WriterOptions{Timeout: 10 * time.Minute})
	d.must(err)
	if got, err := d.admin.DescribeTransactions(d.ctx, "long"); got["long"].TimeoutMillis != 600_000 {
		t.Errorf("%+v, %v", got, err)
	}
	for _, bad := range []time.Duration{-1, time.Hour, 1 << 62} {
		_, err := d.db.NewWriter(d.ctx, "long", sekali.WriterOptions{Timeout: bad})
		d.fails(err, sekali.ErrInvalid)
	}
}

func (d *desk) awaitQueue(what string, holds func(sekali.QueueInfo) bool) {
	d.t.Helper()
	d.await(what, func() bool {
		q, err := d.db.DescribeQueue(d.ctx, "q")
		return err == nil && holds(q)
	})
}

func TestWorkBacksOffWhereItsQueueDoesNot(t *testing.T) {
	d := openDesk(t)
	d.put(0, "a", "past")
	d.serve(sekali.WorkOptions{}, func(_ context.Context, job *sekali.Job) error {
		if job.Count > 1 && time.Since(job.Time) < 5*time.Second {
			t.Errorf("delivery %d comes after %v", job.Count, time.Since(job.Time))
		}
		if string(job.Value) == "past" {
			return sekali.RetryAfter(-time.Second, nil)
		}
		return errors.New("the bank is down")
	})
	d.awaitQueue("delayed records", func(q sekali.QueueInfo) bool { return q.Delayed == 2 && q.Waiting == 1 })
}

func TestRedriveOfFailedJobs(t *testing.T) {
	d := openDesk(t)
	ensure := func() {
		d.must(d.db.EnsureQueue(d.ctx, "q", "in",
			map[string]string{"sekali.share.backoff.ms": "1", "share.delivery.count.limit": "2"}))
	}
	ensure()
	d.put(0, "a", "b")
	d.serve(sekali.WorkOptions{}, func(ctx context.Context, job *sekali.Job) error {
		if string(job.Value) == "b" && job.Count <= 4 {
			return fmt.Errorf("failure %d", job.Count)
		}
		return echo(ctx, job)
	})
	var earlier []sekali.Letter
	for _, count := range []int{2, 4} {
		want := []sekali.Letter{{At: sekali.Position{Topic: "in", Offset: 1}, Count: count, Key: "k",
			Reason: fmt.Sprint("failure ", count)}}
		d.await("a letter", func() bool { return len(d.Records("dlq.q")) == count/2 })
		d.awaitQueue("its commit", func(q sekali.QueueInfo) bool { return q.Letters == 1 })
		ensure()
		d.must(d.db.Redrive(d.ctx, "q", earlier...))
		if got, err := d.db.Letters(d.ctx, "q", sekali.LetterOptions{}); !slices.Equal(got, want) {
			t.Fatalf("the letters are %+v, %v; want %+v", got, err, want)
		}
		d.Inject(sekalitest.Rule{Request: kmsg.AlterShareGroupOffsets, Do: sekalitest.LoseAnswer})
		earlier = append(earlier, want...)
		d.must(d.db.Redrive(d.ctx, "q", earlier...))
	}
	d.drained("a:1", "b:5")
}

func TestClaimedRecordsCanBeRejectedOrDelayed(t *testing.T) {
	d := openDesk(t)
	d.must(d.db.EnsureQueue(d.ctx, "q", "in", map[string]string{"sekali.share.backoff.ms": "0"}))
	d.put(0, "a", "b")
	r, abort := d.take("a:1 b:1"), errors.New("abort")
	d.fails(d.db.ReleaseAfter(d.ctx, -1, r[1]), sekali.ErrInvalid)
	d.fails(d.db.ReleaseAfter(d.ctx, 11*365*24*time.Hour, r[1]), sekali.ErrInvalid)
	d.fails(d.w.Transact(d.ctx, func(tx *sekali.Tx) error {
		d.must(tx.Accept(d.ctx, r...), d.db.Renew(d.ctx, r...), d.db.RejectBecause(d.ctx, "bad", r[0]),
			d.db.ReleaseAfter(d.ctx, 30*24*time.Hour, r[1])) // retention waits for it
		return abort
	}), abort)
	d.awaitQueue("a letter and a delay", func(q sekali.QueueInfo) bool { return q.Letters == 1 && q.Delayed == 1 })
	d.take("")
}

func TestNotBefore(t *testing.T) {
	d := openDesk(t)
	d.must(d.DB().EnsureTopic(d.ctx, "in", 3, map[string]string{"retention.ms": "7d"}))
	put := func(value string, h sekali.Header) error {
		_, err := d.db.Append(d.ctx, "in", sekali.Record{Value: []byte(value), Headers: []sekali.Header{h}})
		return err
	}
	soon, late := time.Now().Add(300*time.Millisecond), sekali.NotBefore(time.Now().Add(8*24*time.Hour))
	d.fails(put("bad", sekali.Header{Name: late.Name, Value: []byte("soon")}), sekali.ErrInvalid)
	d.fails(put("late", late), sekali.ErrInvalid)
	d.must(d.DB().EnsureTopic(d.ctx, "in", 3, map[string]string{"retention.ms": "-1"}))
	d.must(put("late", late), put("soon", sekali.NotBefore(soon)))
	if d.take("soon:1"); time.Now().Before(soon) {
		t.Error("the record is early")
	}
}
