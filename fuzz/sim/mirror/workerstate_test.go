package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"sekali"
	"sekali/internal/mirror"
)

// tally runs a worker that keeps the values of the topic in as one text, and writes that to out after each.
func (s *site) tally() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	db := s.DB()
	var running sync.WaitGroup
	running.Go(func() {
		err := db.Process(ctx, "tally", "in", sekali.ProcessOptions{State: "state", MaxRecords: 1},
			func(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
				text, err := tx.Get("text")
				text = append(text, in[0].Value...)
				tx.Add("out", sekali.Record{Value: text})
				return errors.Join(err, tx.Put("text", text))
			})
		if ctx.Err() == nil {
			s.t.Error("the worker ended:", err)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *site) awaitOutputs(n int) {
	s.t.Helper()
	for began := time.Now(); len(s.values("out")) < n; time.Sleep(interval / 4) {
		if s.t.Failed() || time.Since(began) > patience {
			s.t.Fatalf("out has %q, want %d records", s.values("out"), n)
		}
	}
}

// The mirror stops while the worker is busy, so the failover returns to some moment between two of its transactions.
func TestAWorkersStateSurvivesAFailover(t *testing.T) {
	p := newPair(t, "in", "out")
	var want []string
	for n, text := 0, ""; n < 100; n++ {
		text += fmt.Sprint(n, ",")
		want = append(want, text)
	}

	p.from.write("in", "0,")
	stop := p.from.tally()
	p.from.awaitOutputs(1)
	stop()
	for n := 1; n < len(want); n++ {
		p.from.write("in", fmt.Sprint(n, ","))
	}

	m := p.run(mirror.Options{})
	p.catchUp()
	stop = p.from.tally()
	p.from.awaitOutputs(len(want) / 2)
	m.stop()
	stop()

	p.promote()
	defer p.to.tally()()
	p.to.awaitOutputs(len(want))
	if got := p.to.values("out"); !slices.Equal(got, want) {
		t.Fatalf("out has %q, want %q", got, want)
	}
}
