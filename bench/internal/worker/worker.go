// Package worker measures DB.Process beside franz-go's GroupTransactSession. Both copy a backlog from one topic to
// another on the same daemon, in transactions of 100 records.
package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
)

const (
	perTransaction = 100
	// warmRecords are not timed, so that neither side pays for its start or for joining a group.
	warmRecords = 10 * perTransaction
)

type load struct {
	db         *sekali.DB
	addrs      []string
	partitions int32
	size       int // of a value
	records    int
}

// Run is the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	opt := suite.Options{Rounds: 9, Page: "bench/results/worker.md"}
	transactions := opt.Flags.Int("transactions", 400, "of one turn")
	if err := opt.Parse("worker", args); err != nil {
		return false, err
	}
	b, err := opt.Start(ctx, 1, localcluster.Sekali(opt.Sekali, "group.initial.rebalance.delay.ms=0"))
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	db, err := sekali.Connect(ctx, b.Addrs(), sekali.ConnectOptions{})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	var results []goal.Result
	for _, l := range []load{{partitions: 1, size: 100}, {partitions: 8, size: 100}, {partitions: 8, size: 1024}} {
		l.db, l.addrs, l.records = db, b.Addrs(), warmRecords+(*transactions+1)*perTransaction
		rows, err := l.measure(ctx, opt.Rounds)
		if err != nil {
			return false, err
		}
		results = append(results, rows...)
	}
	met = !slices.ContainsFunc(results, func(r goal.Result) bool { return r.Verdict == goal.Missed })
	return met, opt.Publish("The Go worker beside franz-go", func(w io.Writer) {
		goal.NewRun("go run ./bench/run worker", opt.Sekali, results).Table(w)
		fmt.Fprintf(w, "\nEach side copies a backlog of keyed records over loopback, in %d flushed transactions of %d "+
			"records, without compression.\nThey take turns on one daemon for %d rounds. The start is not timed, and the "+
			"output is counted.\n", *transactions, perTransaction, opt.Rounds)
	})
}

func (l *load) measure(ctx context.Context, rounds int) ([]goal.Result, error) {
	if err := l.fill(ctx); err != nil {
		return nil, err
	}
	sides := []copier{l.process, l.session}
	var rates [2][]float64
	var ratios []float64
	for round := range rounds {
		for _, side := range suite.InTurn(round, 0, 1) {
			rate, err := l.turn(ctx, sides[side])
			if err != nil {
				return nil, err
			}
			rates[side] = append(rates[side], rate)
		}
		ratios = append(ratios, rates[0][round]/rates[1][round])
	}
	id := fmt.Sprintf("%d B, partitions: %d", l.size, l.partitions)
	return []goal.Result{
		goal.Bound{}.Judge(id, "`Process`, records/s", rates[0]),
		goal.Bound{}.Judge(id, "`GroupTransactSession`, records/s", rates[1]),
		goal.AtLeast(1).Judge(id, "ratio", ratios),
	}, l.db.DeleteTopic(ctx, "in")
}

func (l *load) fill(ctx context.Context) error {
	err := l.db.EnsureTopic(ctx, "in", l.partitions, nil)
	records, value := make([]sekali.Record, perTransaction), make([]byte, l.size)
	// A worker aborts the transaction in which it is stopped, so the input has to last for one more.
	for n := 0; n < l.records+perTransaction && err == nil; n += len(records) {
		for i := range records {
			records[i] = sekali.Record{Key: fmt.Append(nil, n+i), Value: value}
		}
		_, err = l.db.Append(ctx, "in", records...)
	}
	return err
}

// copier copies the input to the topic name, as the group name. It calls took with the size of each transaction before
// it writes, and ends after the one that is the last.
type copier func(ctx context.Context, name string, took func(records int) (last bool)) error

// turn returns the records a second of one side.
func (l *load) turn(ctx context.Context, run copier) (rate float64, _ error) {
	name := rand.Text()
	if err := l.db.EnsureTopic(ctx, name, l.partitions, nil); err != nil {
		return 0, err
	}
	var began time.Time
	done, untimed, stored := 0, 0, 0
	err := run(ctx, name, func(records int) bool {
		if done <= warmRecords {
			began, untimed = time.Now(), done
		}
		rate, done = float64(done-untimed)/time.Since(began).Seconds(), done+records
		return done >= l.records
	})
	if err != nil {
		return 0, err
	}
	for _, err := range l.db.ReadTopic(ctx, name) {
		if stored++; err != nil {
			return 0, err
		}
	}
	if stored != done {
		return 0, fmt.Errorf("the output has %d records, not %d", stored, done)
	}
	return rate, l.db.DeleteTopic(ctx, name)
}

func (l *load) process(ctx context.Context, name string, took func(int) bool) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	finished := false
	err := l.db.Process(running, name, "in", sekali.ProcessOptions{MaxRecords: perTransaction},
		func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
			if finished {
				stop()
				return running.Err()
			}
			finished = took(len(in))
			out := make([]sekali.Record, len(in))
			for i, r := range in {
				out[i] = sekali.Record{Key: r.Key, Value: r.Value}
			}
			_, err := tx.Append(ctx, name, out...)
			return err
		})
	if errors.Is(err, context.Canceled) {
		return ctx.Err()
	}
	return err
}

func (l *load) session(ctx context.Context, name string, took func(int) bool) error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(l.addrs...), kgo.ConsumerGroup(name), kgo.ConsumeTopics("in"),
		kgo.TransactionalID(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DefaultProduceTopic(name),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer s.Close()
	for last := false; !last; {
		in := s.PollRecords(ctx, perTransaction)
		if err := errors.Join(in.Err(), s.Begin()); err != nil {
			return err
		}
		last = took(in.NumRecords())
		out := make([]*kgo.Record, 0, perTransaction)
		in.EachRecord(func(r *kgo.Record) { out = append(out, &kgo.Record{Key: r.Key, Value: r.Value}) })
		if err := s.ProduceSync(ctx, out...).FirstErr(); err != nil { // it ends the linger
			return err
		}
		if committed, err := s.End(ctx, kgo.TryCommit); !committed {
			return errors.Join(errors.New("franz-go did not commit"), err)
		}
	}
	return nil
}
