package sekali

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"sekali/internal/check"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/jobs"
)

// WorkOptions are the options of [DB.Work].
type WorkOptions struct {
	// Jobs is how many records are worked on at once; 0 stands for 8.
	Jobs int

	// Timeout is how long a job may take; 0 stands for 15 minutes. One that takes longer has failed.
	Timeout time.Duration
}

// Job is one delivery of a record to the function of [DB.Work].
type Job struct {
	Stored

	// Count is 1 the first time that the queue delivers this record.
	Count int

	mu      sync.Mutex
	outputs []jobs.Output
	ended   bool
}

// Append adds copies of records to the job's output, which is stored if the job succeeds. Any goroutine may call it
// until the job's function returns. After that it panics, since the records would be lost.
func (j *Job) Append(topic string, rs ...Record) {
	records := toFront(rs)
	for i := range records {
		r := &records[i]
		if r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value); r.Partition != nil {
			r.Partition = new(*r.Partition)
		}
		for n, h := range r.Headers {
			r.Headers[n].Value = bytes.Clone(h.Value)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	switch last := len(j.outputs) - 1; {
	case j.ended:
		check.Fail("sekali: Job.Append after the job's function has returned")
	case last >= 0 && j.outputs[last].Topic == topic:
		j.outputs[last].Records = append(j.outputs[last].Records, records...)
	default:
		j.outputs = append(j.outputs, jobs.Output{Topic: topic, Records: records})
	}
}

func (j *Job) end() []jobs.Output {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ended = true
	return j.outputs
}

// Reject returns the error with which a job gives its record up, as [DB.RejectBecause] does. It may be wrapped.
func Reject(reason error) error { return &jobs.Failure{Ack: front.Reject, Cause: reason} }

// RetryAfter returns the error with which a job fails and names the delay before the next delivery, as
// [DB.ReleaseAfter] does. It may be wrapped.
func RetryAfter(delay time.Duration, reason error) error {
	return &jobs.Failure{Ack: front.Release, Delay: &delay, Cause: reason}
}

// Work runs fn for the records of a topic as a worker of a queue, several at once, and renews their locks meanwhile.
// Any number of processes may do so. Like [DB.Take], it creates a missing queue. The result of fn decides:
//
//   - After nil, the record is accepted in one transaction with what fn gave to [Job.Append]. So the output of each
//     record is stored exactly once, wherever workers or brokers die.
//   - After [Reject], the record goes to the dead letters, with the error's text.
//   - After any other error or a panic, the record is delivered again after the queue's backoff, or the delay of
//     [RetryAfter], up to the queue's delivery limit. If the queue's settings show no backoff, Work uses that of
//     [DB.EnsureQueue].
//
// The context of fn ends with ctx, with the Timeout, or when the lock is lost. If it has ended when fn returns, the job
// has failed, even after nil. So fn can run twice for a record: give what it does elsewhere an idempotency key.
//
// Work logs and waits out temporary failures, such as an outage of the broker or its bucket, or a full disk. It never
// returns nil, but the error of ctx or one that no retry can mend, such as [ErrDenied], or [ErrNotFound] for a topic.
// It first waits for all calls of fn. Its transactional ids begin with the queue's name and a dot.
func (db *DB) Work(ctx context.Context, queue, topic string, o WorkOptions,
	fn func(ctx context.Context, job *Job) error) error {
	switch {
	case queue == "" || fn == nil:
		return fmt.Errorf("%w: Work needs a queue and a function", ErrInvalid)
	case o.Jobs < 0 || o.Timeout < 0:
		return fmt.Errorf("%w: Jobs %d or Timeout %v is negative", ErrInvalid, o.Jobs, o.Timeout)
	}
	return jobs.Run(ctx, jobs.Config{
		Caller: db.caller, Queue: queue, Topic: topic, Log: db.log.With("queue", queue, "topic", topic), Clock: clock.Real(),
		Jobs: cmp.Or(o.Jobs, 8), Timeout: cmp.Or(o.Timeout, 15*time.Minute),
		Work: func(ctx context.Context, d jobs.Delivery) ([]jobs.Output, error) {
			job := &Job{Stored: storedOf(&d.Stored), Count: int(d.Receipt.Count)}
			err := fn(ctx, job)
			return job.end(), err
		},
	})
}
