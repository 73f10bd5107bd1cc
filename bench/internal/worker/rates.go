package worker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"time"

	"sekali"
	"sekali/bench/goal"
	"sekali/bench/internal/suite"
)

// The units of the figures.
const (
	perSecond     = "payments/s"
	compilerCores = "cores in the JIT compiler"
)

func (b *bench) fewKeys(ctx context.Context, r row) error {
	return b.rates(ctx, r, newJob(fewAccounts, b.payments/5, 2*b.payments))
}

// manyKeys has a lead-in that creates the keys.
func (b *bench) manyKeys(ctx context.Context, r row) error {
	return b.rates(ctx, r, newJob(b.keys, b.keys, b.payments))
}

// rates lets sekali and Streams book a job in turn. After the first round, Streams goes on with its faster store.
func (b *bench) rates(ctx context.Context, r row, j job) error {
	stores := slices.DeleteFunc(slices.Clone(b.Sides), func(side string) bool { return side == ours })
	if err := j.fill(ctx, b.sekali); err != nil {
		return err
	}
	if len(stores) > 0 {
		if err := b.prepareStreams(ctx, r, j, stores); err != nil {
			return fmt.Errorf("prepare Streams: %w", err)
		}
	}

	rates := func(side string) []float64 { return b.figures.Of(r.name, perSecond, side) }
	for round := range b.Rounds {
		for _, side := range suite.InTurn(round, slices.Concat([]string{ours}, stores)...) {
			got, err := b.turn(ctx, j, side)
			if err != nil {
				return fmt.Errorf("%s: %w", side, err)
			}

			b.figures.Add(r.name, perSecond, side, got.Rate)
			if side != ours {
				b.figures.Add(r.name, compilerCores, side, got.Compilers)
			}
		}

		if len(stores) == 2 {
			if rates(stores[1])[0] > rates(stores[0])[0] {
				slices.Reverse(stores)
			}
			stores = stores[:1]
		}
	}

	for _, store := range stores {
		what := fmt.Sprintf("%s: `%s` against `%s`", perSecond, ours, store)
		b.results = append(b.results, goal.AtLeast(2).Judge(r.name, what, suite.Ratios(rates(ours), rates(store))),
			goal.AtMost(suite.WarmCores).Judge(r.name, fmt.Sprintf("`%s` is warm: %s", store, compilerCores),
				b.figures.Of(r.name, compilerCores, store)))
	}
	return nil
}

// prepareStreams gives Kafka the job's input, and warms Kafka and Streams up with it.
func (b *bench) prepareStreams(ctx context.Context, r row, j job, stores []string) (err error) {
	if b.streams == nil {
		b.streams, err = b.startStreams(ctx)
		if err != nil {
			return err
		}
	}
	if b.kafka == nil {
		b.kafka, err = b.startKafka(ctx, r.nodes)
		if err != nil {
			return err
		}
		b.kafka.JavaClients = []int{b.streams.java.Process.Pid}
	}

	if err := j.fill(ctx, b.kafka); err != nil {
		return err
	}

	return b.kafka.WarmUp(&b.figures, r.name, stores, b.Warm, func(store string, _ time.Duration) (suite.Warmth, error) {
		return b.turn(ctx, j, store)
	})
}

// turn has a side book the whole job as a new group, and checks its output.
func (b *bench) turn(ctx context.Context, j job, side string) (suite.Warmth, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	t := &turn{job: j, site: b.kafka, name: rand.Text()}
	if side == ours {
		t.site = b.sekali
	}
	if err := t.CreateTopic(ctx, t.name, partitions, nil); err != nil {
		return suite.Warmth{}, err
	}

	// No turn pays for what the one before has left.
	syscall.Sync()
	runtime.GC()

	var err error
	if side == ours {
		err = t.onSekali(ctx)
	} else {
		err = b.streams.book(ctx, t, side)
	}
	if err == nil {
		err = j.check(ctx, t.site, t.name)
	}
	if err != nil {
		return suite.Warmth{}, err
	}
	return t.got, t.DeleteTopics(ctx, t.name)
}

// turn times a worker from the end of the lead-in until its group has committed the last payment.
type turn struct {
	job
	*site
	name string // of the group and of its output

	began    time.Time
	untimed  int
	compiled float64
	got      suite.Warmth
}

// begin starts the clock, when the worker has handled so many payments.
func (t *turn) begin(handled int) {
	t.compiled = t.CompilerSeconds()
	t.began, t.untimed = time.Now(), handled
}

// end waits for the last commit, and stops the clock.
func (t *turn) end(ctx context.Context) error {
	if err := t.awaitCommitted(ctx, t.name, t.payments); err != nil {
		return err
	}
	if t.began.IsZero() {
		return errors.New("no transaction was timed; give a turn more payments")
	}

	seconds := time.Since(t.began).Seconds()
	t.got.Rate = float64(t.payments-t.untimed) / seconds
	t.got.Compilers = (t.CompilerSeconds() - t.compiled) / seconds
	return nil
}

func stateOf(group string) string { return "balances-" + group }

func (t *turn) onSekali(ctx context.Context) error {
	handled, all := 0, make(chan struct{})
	work := func(ctx context.Context) error {
		return t.db.Process(ctx, t.name, t.input, sekali.ProcessOptions{State: stateOf(t.name)},
			func(_ context.Context, tx *sekali.Tx, payments []sekali.Stored) error {
				if handled >= t.payments { // a transaction is repeated
					return book(tx, t.name, payments)
				}
				if t.began.IsZero() && handled >= t.leadIn {
					t.begin(handled)
				}

				err := book(tx, t.name, payments)
				if handled += len(payments); handled >= t.payments {
					close(all)
				}
				return err
			})
	}

	err := runUntil(ctx, work, func(ctx context.Context) error {
		select {
		case <-all:
			return t.end(ctx)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	if err != nil {
		return err
	}
	return t.deleteState(ctx, stateOf(t.name))
}

// runUntil runs a worker until wait returns. If the worker ends first, its error is the cause that ends wait's context.
func runUntil(ctx context.Context, work, wait func(context.Context) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		stop(work(ctx))
		close(ended)
	}()

	err := wait(ctx)
	stop(nil)
	<-ended
	return err
}
