package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

const (
	// smallTransaction is the number of records to which some loads limit a transaction.
	smallTransaction = 100
	// largeTransaction is the most that Process takes at its defaults.
	largeTransaction = 20_000
)

type load struct {
	db         *sekali.DB
	addrs      []string
	partitions int32
	size       int // of a value
	maxRecords int // of a transaction; 0 leaves each side its default

	// The warm records are not timed, so that neither side pays for its start or for joining a group.
	warm, timed int
}

// copies measures Process beside franz-go's GroupTransactSession. Both copy a backlog from one topic to another on the
// same nodes, at their defaults, and on one node also in small transactions.
func (b *bench) copies(ctx context.Context, r row) error {
	small := func(partitions int32, size int) load {
		return load{partitions: partitions, size: size, maxRecords: smallTransaction,
			warm: 10 * smallTransaction, timed: (b.transactions + 1) * smallTransaction}
	}

	var loads []load
	if r.nodes == 1 {
		loads = []load{small(1, 100), small(8, 100), small(8, 1024)}
	}
	loads = append(loads, load{partitions: 8, size: 100, warm: 2 * largeTransaction, timed: b.records})

	for _, l := range loads {
		l.db, l.addrs = b.sekali.db, b.sekali.Addrs()
		results, err := l.measure(ctx, b.Rounds)
		if err != nil {
			return err
		}
		b.results = append(b.results, results...)
	}
	return nil
}

func (l *load) measure(ctx context.Context, rounds int) ([]goal.Result, error) {
	if err := l.fill(ctx); err != nil {
		return nil, err
	}

	const peer = 0
	names := []string{"`GroupTransactSession`", "`Process`, one `Append` for all", "`Process`, one `Add` for each"}
	sides := []copier{l.session, l.process(appendAll), l.process(addEach)}
	rates, ratios := make([][]float64, len(sides)), make([][]float64, len(sides))
	for round := range rounds {
		for _, side := range suite.InTurn(round, 0, 1, 2) {
			rate, err := l.turn(ctx, sides[side])
			if err != nil {
				return nil, err
			}
			rates[side] = append(rates[side], rate)
		}
		for side := range sides {
			ratios[side] = append(ratios[side], rates[side][round]/rates[peer][round])
		}
	}

	mode, target := "defaults", goal.AtLeast(0.5)
	if l.maxRecords > 0 {
		mode, target = fmt.Sprint(l.maxRecords, " a transaction"), goal.AtLeast(1)
	}
	id := fmt.Sprintf("%s, %d B, partitions: %d, nodes: %d", mode, l.size, l.partitions, len(l.addrs))

	var results []goal.Result
	for side, name := range names {
		results = append(results, goal.Bound{}.Judge(id, name+", records/s", rates[side]))
		if side != peer {
			results = append(results, target.Judge(id, name+", ratio", ratios[side]))
		}
	}
	return results, l.db.DeleteTopic(ctx, "in")
}

func (l *load) fill(ctx context.Context) error {
	err := l.db.EnsureTopic(ctx, "in", l.partitions, nil)
	records, value := make([]sekali.Record, cmp.Or(l.maxRecords, 1000)), make([]byte, l.size)
	// A worker aborts the transaction in which it is stopped, so the input has to last for one more.
	for n := 0; n < l.warm+l.timed+cmp.Or(l.maxRecords, largeTransaction) && err == nil; n += len(records) {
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
		if done <= l.warm {
			began, untimed = time.Now(), done
		}
		rate, done = float64(done-untimed)/time.Since(began).Seconds(), done+records
		return done >= l.warm+l.timed
	})
	if err != nil {
		return 0, err
	}
	for _, err := range l.db.ReadTopic(ctx, name) {
		if stored++; err != nil {
			return 0, err
		}
	}
	if rate == 0 {
		return 0, errors.New("no transaction was timed; give a turn more records")
	}
	if stored != done {
		return 0, fmt.Errorf("the output has %d records, not %d", stored, done)
	}
	return rate, l.db.DeleteTopic(ctx, name)
}

// writer copies the records of one transaction to a topic.
type writer func(ctx context.Context, tx *sekali.Tx, topic string, in []sekali.Stored) error

func appendAll(ctx context.Context, tx *sekali.Tx, topic string, in []sekali.Stored) error {
	out := make([]sekali.Record, len(in))
	for i, r := range in {
		out[i] = sekali.Record{Key: r.Key, Value: r.Value}
	}
	_, err := tx.Append(ctx, topic, out...)
	return err
}

func addEach(_ context.Context, tx *sekali.Tx, topic string, in []sekali.Stored) error {
	for _, r := range in {
		tx.Add(topic, sekali.Record{Key: r.Key, Value: r.Value})
	}
	return nil
}

func (l *load) process(write writer) copier {
	return func(ctx context.Context, name string, took func(int) bool) error {
		running, stop := context.WithCancel(ctx)
		defer stop()

		finished := false
		err := l.db.Process(running, name, "in", sekali.ProcessOptions{MaxRecords: l.maxRecords},
			func(ctx context.Context, tx *sekali.Tx, in []sekali.Stored) error {
				if finished {
					stop()
					return running.Err()
				}
				finished = took(len(in))
				return write(ctx, tx, name, in)
			})
		if errors.Is(err, context.Canceled) {
			return ctx.Err()
		}
		return err
	}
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
		in := s.PollRecords(ctx, l.maxRecords)
		if err := errors.Join(in.Err(), s.Begin()); err != nil {
			return err
		}
		last = took(in.NumRecords())
		out := make([]*kgo.Record, 0, in.NumRecords())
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
