package queue

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/share"
)

const (
	keys        = 10_000
	keyedInputs = 100_000 // that each queue of the row "order" begins with
	blockedKey  = "blocked"
	blocked     = 100_000 // records behind that key
	jobTime     = 10 * time.Millisecond
	jobsAtOnce  = 64
)

// connect gives a node the topic input, with one partition.
func connect(ctx context.Context, node *suite.Brokers) (site, error) {
	db, err := sekali.Connect(ctx, node.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		return site{}, err
	}

	if err := db.EnsureTopic(ctx, input, 1, nil); err != nil {
		return site{}, errors.Join(err, db.Close())
	}
	return site{db, node}, nil
}

// anyKey draws one of the keys.
func anyKey(int) string { return strconv.Itoa(mathrand.IntN(keys)) }

// putKeyed appends records, each with the key that its number is given.
func (s site) putKeyed(ctx context.Context, records int, key func(n int) string) error {
	for n := 0; n < records; {
		some := make([]sekali.Record, min(perTransaction, records-n))
		for i := range some {
			some[i] = sekali.Record{Key: []byte(key(n)), Value: make([]byte, valueBytes)}
			n++
		}

		if _, err := s.Append(ctx, input, some...); err != nil {
			return err
		}
	}
	return nil
}

// ensureQueue creates a queue that begins at the oldest record.
func (s site) ensureQueue(ctx context.Context, name string, ordered bool) error {
	return s.EnsureQueue(ctx, name, input, map[string]string{share.OrderedSetting: strconv.FormatBool(ordered)})
}

// newQueue is ensureQueue with a new name.
func (s site) newQueue(ctx context.Context, ordered bool) (name string, _ error) {
	name = rand.Text()
	return name, s.ensureQueue(ctx, name, ordered)
}

// acceptRate takes and accepts records, so many at once, until it has a number of them or a turn is over.
func (b *bench) acceptRate(ctx context.Context, s site, queue string, records, atOnce int) (float64, error) {
	began, done := time.Now(), 0
	for done < records && time.Since(began) < b.Turn {
		jobs, err := s.Take(ctx, queue, input, sekali.TakeOptions{MaxRecords: atOnce, Wait: time.Minute})
		if len(jobs) == 0 {
			return 0, errors.Join(err, errors.New("the queue delivers nothing"))
		}

		receipts := make([]sekali.Receipt, len(jobs))
		for i, job := range jobs {
			receipts[i] = job.Receipt
		}
		if err := s.Accept(ctx, receipts...); err != nil {
			return 0, err
		}
		done += len(jobs)
	}
	return float64(done) / time.Since(began).Seconds(), nil
}

// order compares an ordered queue with an unordered one, and many jobs at once with one.
func (b *bench) order(ctx context.Context, node *suite.Brokers) (err error) {
	s, err := connect(ctx, node)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()

	if err := s.putKeyed(ctx, keyedInputs, anyKey); err != nil {
		return err
	}

	err = b.compare(fmt.Sprint(keys, " keys"), [2]string{"ordered", "unordered"}, 0.7, func(side int) (float64, error) {
		queue, err := s.newQueue(ctx, side == 0)
		if err != nil {
			return 0, err
		}
		return b.acceptRate(ctx, s, queue, keyedInputs, perTransaction)
	})
	if err != nil {
		return err
	}

	sides := [2]string{fmt.Sprint(jobsAtOnce, " at once"), "one at a time"}
	working := func(withOutput bool) func(int) (float64, error) {
		return func(side int) (float64, error) { return b.workRate(ctx, s, []int{jobsAtOnce, 1}[side], withOutput) }
	}
	return errors.Join(b.compare(fmt.Sprint("ordered jobs of ", jobTime), sides, 30, working(false)),
		b.compare("such jobs with an output", sides, 30, working(true)))
}

// workRate is that of DB.Work in a new ordered queue, from its first job on.
func (b *bench) workRate(ctx context.Context, s site, jobs int, withOutput bool) (float64, error) {
	queue, err := s.newQueue(ctx, true)
	if err := errors.Join(err, s.EnsureTopic(ctx, output, 1, nil)); err != nil {
		return 0, err
	}

	working, stop := context.WithCancel(ctx)
	defer stop()

	var begun atomic.Int64
	var inTurn int64
	err = s.Work(working, queue, input, sekali.WorkOptions{Jobs: jobs}, func(_ context.Context, job *sekali.Job) error {
		if begun.Add(1) == 1 {
			time.AfterFunc(b.Turn, func() {
				// A job begins when another has ended, except for the first ones.
				inTurn = begun.Load() - int64(jobs)
				stop()
			})
		}

		time.Sleep(jobTime)
		if withOutput {
			job.Append(output, sekali.Record{Key: job.Key, Value: job.Value})
		}
		return nil
	})
	if working.Err() == nil || ctx.Err() != nil {
		return 0, errors.Join(err, errors.New("the worker has ended early"))
	}
	return float64(inTurn) / b.Turn.Seconds(), nil
}

// blockedKey compares a node on which many records wait behind one key with one that has finished as many. They
// alternate with finished ones, which is the most that a queue has to keep.
func (b *bench) blockedKey(ctx context.Context, node *suite.Brokers) (err error) {
	other, err := b.Start(ctx, 1, localcluster.Sekali(b.Sekali))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, other.Close()) }()

	var sites [2]site
	for i, n := range []*suite.Brokers{node, other} {
		if sites[i], err = connect(ctx, n); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, sites[i].Close()) }()

		if err := sites[i].prepareKeys(ctx, i == 0); err != nil {
			return err
		}
	}

	id := fmt.Sprint(blocked, " records behind one key")
	var mib [2][]float64
	err = b.compare(id, [2]string{"other keys beside them", "beside none"}, 0.8, func(side int) (float64, error) {
		s := sites[side]
		if err := s.putKeyed(ctx, workedRecords, anyKey); err != nil {
			return 0, err
		}

		return s.timeDrain(ctx, &mib[side])
	})
	if err != nil {
		return err
	}

	for round := range mib[0] {
		mib[0][round] -= mib[1][round]
	}
	b.results = append(b.results, goal.AtMost(64).Judge(id, "more resident, MiB", mib[0]))
	return nil
}

// prepareKeys fills an ordered queue, and finishes all that it delivers. With block, its first record is delayed for an
// hour, and every second one has the same key.
func (s site) prepareKeys(ctx context.Context, block bool) error {
	key := func(n int) string {
		if block && n%2 == 0 {
			return blockedKey
		}
		return anyKey(n)
	}

	err := errors.Join(s.ensureQueue(ctx, delayQueue, true), s.putKeyed(ctx, 2*blocked+1, key))
	if err != nil {
		return err
	}
	if !block {
		return s.drain(ctx, 2*blocked+1, 2000, nil)
	}

	first, err := s.Take(ctx, delayQueue, input, sekali.TakeOptions{MaxRecords: 1, Wait: time.Minute})
	if len(first) == 0 {
		return errors.Join(err, errors.New("the queue delivers nothing"))
	}
	return errors.Join(s.ReleaseAfter(ctx, time.Hour, first[0].Receipt), s.drain(ctx, blocked, 2000, nil))
}
