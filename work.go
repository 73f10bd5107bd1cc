package sekali

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/jobs"
)

// WorkOptions are the options of [DB.Work].
type WorkOptions struct {
	// Jobs is how many calls of the function run at once; 0 stands for 8. A function that has not returned 5 seconds
	// after the end of its context hangs, and does not count any more. With 1 it does, so that calls never overlap, and
	// each begins only after the commit of the last.
	//
	// With more than 1, calls begin while earlier jobs wait for their commits, but not while one has waited for over half
	// a second. A crash thus repeats at most half a second's worth of calls, plus Jobs calls.
	//
	// While jobs are short, Work also takes records ahead. One that has not begun after 250 ms returns without having
	// used a delivery. In all, Work locks at most 4,096 records more than Jobs, or three times Jobs if that is more.
	Jobs int

	// Timeout is how long a job may take; 0 stands for 15 minutes. One that takes longer has failed.
	Timeout time.Duration

	// Grace lets Work stop gently. When its context ends, it takes no more records, and the running jobs have this long
	// to finish. Then their contexts end, their records return without having used a delivery, and Work does not wait
	// for a function that hangs. With 0, the jobs' contexts end with that of Work.
	Grace time.Duration
}

// Job is one delivery of a record to the function of [DB.Work].
type Job struct {
	Stored

	// Count is 1 the first time that the queue delivers this record. It includes deliveries that were postponed,
	// interrupted or returned before they began, so it can exceed the queue's delivery limit.
	Count int

	outputs outputs
}

// Append adds copies of records to the job's output, which is stored if the job succeeds. Any goroutine may call it
// until the job's function returns. After that it panics, since the records would be lost.
func (j *Job) Append(topic string, rs ...Record) { j.outputs.add(topic, rs) }

func (j *Job) end() (all []jobs.Output) {
	j.outputs.end()
	j.outputs.drain(func(writes []front.Write) {
		for _, w := range writes {
			all = append(all, jobs.Output(w))
		}
	})
	return all
}

// Reject returns the error with which a job gives its record up. The record gets a dead letter with the error's text.
// Without a dead-letter topic it is parked if retention waits for the queue, as for a new one of [DB.EnsureQueue], and
// otherwise dropped. The error may be wrapped.
func Reject(reason error) error { return &jobs.Failure{Ack: front.Reject, Cause: reason} }

// RetryAfter returns the error with which a job fails and names the delay before the next delivery, as
// [DB.ReleaseAfter] does. If the queue cannot keep the record that long, the record waits for a redrive. The
// error may be wrapped.
func RetryAfter(delay time.Duration, reason error) error {
	return &jobs.Failure{Ack: front.Release, Delay: &delay, Cause: reason}
}

// Postpone returns the error with which a job asks to run again after a delay, as for a rate limit or a payment that is
// still pending. Unlike [RetryAfter] it is no failure: it is not logged, and counts towards neither the delivery limit
// nor the backoff. The job's output is discarded. It may be wrapped.
func Postpone(delay time.Duration) error {
	return &jobs.Failure{Ack: front.Postpone, Delay: new(max(delay, 0))}
}

// Work runs fn for the records of a topic as a worker of a queue, several at once, and renews their locks meanwhile.
// Any number of processes may do so. Like [DB.Take], it creates a missing queue if the broker allows that.
// Jobs that finish together share their requests, but none fails because of another. The result of fn decides:
//
//   - After nil, the record is accepted in one transaction with what fn gave to [Job.Append]. So the output of each
//     record is stored exactly once, wherever workers or brokers die.
//   - After [Postpone], the record is delivered again when the delay is over.
//   - After [Reject], the record gets a dead letter. A queue that Work has created has none, and drops the record.
//   - After any other error or a panic, the record is delivered again after the queue's backoff, or the delay of
//     [RetryAfter], up to the queue's delivery limit. If the queue's settings show no backoff, Work uses that of
//     [DB.EnsureQueue].
//
// A record's last delivery runs with no other job of this call, so that one which ends the process takes no others
// with it to the dead letters.
//
// The context of fn ends with ctx and the Grace after it, with the Timeout, or when the lock is lost. If it has ended
// when fn returns, the job has failed, even after nil. So fn can run twice for a record: give what it does elsewhere an
// idempotency key.
//
// Work logs and waits out temporary failures, such as an outage of the broker or its bucket, or a full disk. It never
// returns nil, but the error of ctx or one that no retry can mend, such as [ErrDenied], [ErrNotFound] for a topic, or
// [ErrInvalid] for another topic than the queue was created for. Without a Grace it first waits for all calls of fn.
// Its transactional ids begin with the queue's name and a dot.
func (db *DB) Work(ctx context.Context, queue, topic string, o WorkOptions,
	fn func(ctx context.Context, job *Job) error) error {
	switch {
	case queue == "" || fn == nil:
		return fmt.Errorf("%w: Work needs a queue and a function", ErrInvalid)
	case o.Jobs < 0 || o.Timeout < 0 || o.Grace < 0:
		return fmt.Errorf("%w: Jobs %d, Timeout %v or Grace %v is negative", ErrInvalid, o.Jobs, o.Timeout, o.Grace)
	}

	return jobs.Run(ctx, jobs.Config{
		Caller: db.caller, Queue: queue, Topic: topic, Log: db.log.With("queue", queue, "topic", topic), Clock: clock.Real(),
		Jobs: cmp.Or(o.Jobs, 8), Timeout: cmp.Or(o.Timeout, 15*time.Minute), Grace: o.Grace,
		Work: func(ctx context.Context, d jobs.Delivery) ([]jobs.Output, error) {
			job := &Job{Stored: storedOf(&d.Stored), Count: int(d.Receipt.Count)}
			err := fn(ctx, job)
			return job.end(), err
		},
	})
}
