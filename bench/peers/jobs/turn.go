package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/procfs"
)

const valueBytes, keys = 256, 10_000

// payload begins with a job's number, and compresses to about half.
func payload(n int) []byte {
	noise := make([]byte, (valueBytes-8)/2)
	_, _ = rand.Read(noise) // never fails
	return hex.AppendEncode(binary.BigEndian.AppendUint64(nil, uint64(n)), noise)
}

func numberOf(payload []byte) int64 { return int64(binary.BigEndian.Uint64(payload)) }

// keyOf scatters the jobs over the keys.
func keyOf(n int64) int64 { return n * n % 1_000_003 % keys }

// queue is the backlog of one turn.
type queue struct {
	size    int
	ordered bool

	// work runs jobs until ctx ends, and confirms those that have begun.
	work func(ctx context.Context, job func(payload []byte)) error
	// finish checks that so many jobs are done, each with its output if it has one, and removes the queue.
	finish func(jobs int64) error
}

type outcome struct{ perSecond, bytesEach float64 }

// tally counts the jobs of a turn, and those among them that ran twice or out of order.
type tally struct {
	ordered    bool
	ran, wrong atomic.Int64
	seen       []atomic.Bool
	latest     [keys]atomic.Int64
}

func (t *tally) job(payload []byte) {
	n := numberOf(payload)
	if t.seen[n].Swap(true) || (t.ordered && t.latest[keyOf(n)].Swap(n) > n) {
		t.wrong.Add(1)
	}
	t.ran.Add(1)
}

// turn works for a third of the time unmeasured. It ends early if the backlog runs low.
func (q *queue) turn(ctx context.Context, length time.Duration) (outcome, error) {
	t := &tally{ordered: q.ordered, seen: make([]atomic.Bool, q.size)}
	working, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- q.work(working, t.job)
		stop()
	}()

	pass := func(d time.Duration, jobsMax int) {
		for end := time.Now().Add(d); time.Now().Before(end) && t.ran.Load() < int64(jobsMax) && working.Err() == nil; {
			time.Sleep(4 * time.Millisecond)
		}
	}
	pass(time.Minute, 1)
	pass(length/3, q.size/4)

	bytesBefore, errBefore := loopbackBytes()
	before, began := t.ran.Load(), time.Now()
	pass(length, q.size*9/10)
	jobs, took := float64(t.ran.Load()-before), time.Since(began)
	bytesAfter, errAfter := loopbackBytes()

	stop()
	err := errors.Join(<-ended, errBefore, errAfter, q.finish(t.ran.Load()))
	if err == nil && (jobs == 0 || t.wrong.Load() > 0) {
		err = fmt.Errorf("of %v jobs, %d ran twice or out of order", jobs, t.wrong.Load())
	}
	return outcome{jobs / took.Seconds(), float64(bytesAfter-bytesBefore) / jobs}, err
}

func loopbackBytes() (uint64, error) {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}

	devices, err := fs.NetDev()
	return devices["lo"].RxBytes, err
}

// checkCounts is the check of queue.finish.
func (l load) checkCounts(jobs, done, outputs int64) error {
	if done != jobs || (l.hasOutput && outputs != jobs) {
		return fmt.Errorf("%d jobs have run, but %d are done, with %d outputs", jobs, done, outputs)
	}
	return nil
}
