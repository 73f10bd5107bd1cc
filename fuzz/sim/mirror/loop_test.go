package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sekali"
	"sekali/sekalitest"
)

// stages are the topics of a read-process-write loop. The group that reads each has its name, and that of
// "first" is a queue.
var stages = []string{"in", "first", "second", "out"}

const loopPartitions = 3

func loopTopics() (o []sekalitest.Option) {
	for _, topic := range stages {
		o = append(o, sekalitest.Topic(topic, loopPartitions))
	}
	return o
}

var errAbort = errors.New("abort")

// loop runs the stages on one site.
type loop struct {
	db      *sekali.DB
	writers []*sekali.Writer // of each topic
	inputs  int
}

func newLoop(s *site) *loop {
	l := &loop{db: s.DB()}
	for _, topic := range stages {
		w, err := l.db.Writer(s.t.Context(), topic)
		must(s.t, err)
		l.writers = append(l.writers, w)
	}
	return l
}

// step runs one transaction that writes a stage. The first stage gets a new value in each of its partitions.
func (l *loop) step(ctx context.Context, stage int, outcome error) error {
	err := l.writers[stage].Transact(ctx, func(tx *sekali.Tx) (err error) {
		var out []sekali.Record
		if stage == 2 {
			var again bool
			if out, again, err = l.claim(ctx, tx, stages[1]); again {
				outcome = nil // or a record could reach its delivery limit
			}
		} else if stage > 0 {
			out, err = l.consume(ctx, tx, stages[stage-1])
		} else {
			l.inputs++
			for i := range int32(loopPartitions) {
				out = append(out, record(i, fmt.Sprint(l.inputs)))
			}
		}
		if err == nil && len(out) > 0 {
			_, err = tx.Append(ctx, stages[stage], out...)
		}
		if err != nil {
			return err
		}
		return outcome
	})
	if errors.Is(err, errAbort) {
		return nil
	}
	return err
}

func (l *loop) consume(ctx context.Context, tx *sekali.Tx, topic string) (out []sekali.Record, _ error) {
	positions, err := l.db.Committed(ctx, topic, topic)
	for _, from := range positions {
		page, err := l.db.Read(ctx, from, sekali.ReadOptions{})
		if err == nil && len(page.Records) > 0 {
			err = tx.Advance(ctx, topic, from, page.Next)
		}
		if err != nil {
			return nil, err
		}
		for _, r := range page.Records {
			out = append(out, record((from.Partition+1)%loopPartitions, string(r.Value)))
		}
	}
	return out, err
}

// claim takes all that a queue has, and reports whether some of it was delivered before.
func (l *loop) claim(ctx context.Context, tx *sekali.Tx, topic string) (out []sekali.Record, again bool, _ error) {
	var receipts []sekali.Receipt
	for range loopPartitions { // each call takes from one leader
		taken, err := l.db.Take(ctx, topic, topic, sekali.TakeOptions{MaxRecords: 10_000})
		if err != nil {
			return nil, false, err
		}
		for _, d := range taken {
			out = append(out, record((d.At.Partition+1)%loopPartitions, string(d.Value)))
			receipts, again = append(receipts, d.Receipt), again || d.Count > 1
		}
	}
	return out, again, tx.Accept(ctx, receipts...)
}

// finishLoop runs the loop to its end, and demands that every input is whole and has one output in each stage. It
// returns the number of inputs.
func (s *site) finishLoop(rule string) int {
	s.t.Helper()
	l, want, counts := newLoop(s), slices.Sorted(slices.Values(s.values(stages[0]))), map[string]int{}
	for _, value := range want {
		counts[value]++
	}
	if len(want) != len(counts)*loopPartitions {
		s.t.Fatalf("%s: a transaction is torn: %q", rule, want)
	}
	for stage := 1; stage < len(stages); stage++ {
		if err := l.step(s.t.Context(), stage, nil); err != nil {
			s.t.Fatalf("%s: %v", rule, err)
		}
		if got := slices.Sorted(slices.Values(s.values(stages[stage]))); !slices.Equal(got, want) {
			s.t.Fatalf("%s: %s has %q, and the inputs are %q", rule, stages[stage], got, want)
		}
	}
	return len(counts)
}
