package mirror

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali"
	"sekali/internal/mirror"
	"sekali/internal/mirror/takeover"
	"sekali/internal/testkit/slow"
	"sekali/sekalitest"
)

var twoPhase = sekalitest.Set("transaction.two.phase.commit.enable", "true")

// lostWhilePrepared is a standby whose source was lost after a prepare. The transaction has read offset 1 of "in" as
// the group "g", and written to "out" between two plain records.
func lostWhilePrepared(t *testing.T, standby ...sekalitest.Option) (*pair, sekali.Token) {
	from := newSite(t, twoPhase, sekalitest.Topic("in", 1), sekalitest.Topic("out", 1))
	p, ctx := &pair{t, from, newSite(t, append(standby, twoPhase)...)}, t.Context()
	from.write("in", "0", "1")
	from.write("out", "before")
	from.commit("g", "in", 1)

	var token sekali.Token
	err := from.recover(token).Transact(ctx, func(tx *sekali.Tx) (err error) {
		_, err = tx.Append(ctx, "out", record(0, "prepared"))
		must(t, err)
		must(t, tx.Advance(ctx, "g", sekali.Position{Topic: "in", Offset: 1}, sekali.Position{Topic: "in", Offset: 2}))
		token, err = tx.Prepare(ctx)
		must(t, err)
		return errAbort // after a prepare, this leaves the transaction in doubt
	})
	if !errors.Is(err, sekali.ErrInDoubt) {
		t.Fatal(err)
	}

	from.write("out", "after")
	p.copyAll(mirror.Options{})
	return p, token
}

// recover starts the program whose database has a token.
func (s *site) recover(stored sekali.Token) *sekali.Writer {
	s.t.Helper()
	w, err := s.DB().Recover(s.t.Context(), "pay", func(context.Context) (sekali.Token, error) { return stored, nil })
	must(s.t, err)
	return w
}

// wantOutcome checks the records and the offset of the transaction of lostWhilePrepared.
func (s *site) wantOutcome(committed bool) {
	s.t.Helper()
	if committed {
		s.wantValues("a commit", "out", "before", "prepared", "after")
		s.wantOffset("a commit", "g", "in", 2)
	} else {
		s.wantValues("an abort", "out", "before", "after")
		s.wantOffset("an abort", "g", "in", 1)
	}
}

func TestTheDatabaseDecidesAPreparedTransactionAfterAFailover(t *testing.T) {
	for _, c := range []struct {
		nodes              int
		committed, restart bool
	}{{1, true, false}, {1, true, true}, {1, false, false}, {3, true, false}, {3, true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			t.Parallel()
			p, token := lostWhilePrepared(t, sekalitest.Nodes(c.nodes))
			preview, err := takeover.Preview(t.Context(), p.to.c, name)
			must(t, err)

			plan := p.promote()
			if !reflect.DeepEqual(plan, preview) {
				t.Errorf("the promotion did %+v after a preview of %+v", plan, preview)
			}
			if len(plan.Transactions) != 1 || !plan.Transactions[0].StaysPrepared || len(plan.Overridden) > 0 {
				t.Fatalf("the transaction does not stay prepared: %+v", plan)
			}

			if c.restart {
				p.to.Kill()
				p.to.Restart()
			}
			if !c.committed {
				token = ""
			}
			w := p.to.recover(token)
			p.to.wantOutcome(c.committed)

			must(t, w.Transact(t.Context(), func(tx *sekali.Tx) error {
				_, err := tx.Append(t.Context(), "out", record(0, "next"))
				must(t, err)
				_, err = tx.Prepare(t.Context())
				return err
			}))
			if values := p.to.values("out"); values[len(values)-1] != "next" {
				t.Errorf("the program cannot go on: %q", values)
			}
		})
	}
}

func TestAnInterruptedFailoverKeepsAPreparedTransaction(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	for writes, last := 0, false; !last && !t.Failed(); writes++ {
		last = true
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			p, token := lostWhilePrepared(t)
			ctx, die := context.WithCancel(t.Context())
			defer die()
			_, err := takeover.Promote(ctx, p.to.asTarget(t, dieAfter(writes, die)), name, false)
			if last = ctx.Err() == nil; last {
				must(t, err)
			}

			p.promote()
			p.to.recover(token)
			p.to.wantOutcome(true)
		})
	}
}

func TestAFailoverAbortsAPreparedTransactionOnlyIfToldTo(t *testing.T) {
	t.Parallel()
	p, _ := lostWhilePrepared(t, sekalitest.Topic("own", 1))
	other, err := kgo.NewClient(append(p.to.options(nil), kgo.TransactionalID("pay"))...)
	must(t, err)
	defer other.Close()
	must(t, other.BeginTransaction())
	must(t, other.ProduceSync(t.Context(), &kgo.Record{Topic: "own"}).FirstErr())

	_, err = takeover.Promote(t.Context(), p.to.c, name, false)
	if wantError(t, "a busy id", err, "is aborted even if its database has committed"); !errors.Is(err, takeover.ErrTorn) {
		t.Fatalf("%v is no ErrTorn", err)
	}

	plan, err := takeover.Promote(t.Context(), p.to.c, name, true)
	if err != nil || len(plan.Risks) != 1 || plan.Transactions[0].StaysPrepared {
		t.Fatalf("%+v, %v", plan, err)
	}
	p.to.wantOutcome(false)
}

// The queue delivers the job again, so an output that stayed prepared would be written twice.
func TestAFailoverAbortsAPreparedTransactionThatAcknowledgesAJobOnlyIfToldTo(t *testing.T) {
	t.Parallel()
	from := newSite(t, twoPhase, sekalitest.Topic("jobs", 1), sekalitest.Topic("out", 1))
	p, ctx := &pair{t, from, newSite(t, twoPhase)}, t.Context()
	from.write("jobs", "a")
	receipts := from.take("q", "a")

	var token sekali.Token
	err := from.recover(token).Transact(ctx, func(tx *sekali.Tx) (err error) {
		_, err = tx.Append(ctx, "out", record(0, "prepared"))
		must(t, errors.Join(err, tx.Accept(ctx, receipts...)))
		token, err = tx.Prepare(ctx)
		must(t, err)
		return errAbort
	})
	if !errors.Is(err, sekali.ErrInDoubt) {
		t.Fatal(err)
	}

	p.copyAll(mirror.Options{})
	_, err = takeover.Promote(ctx, p.to.c, name, false)
	if wantError(t, "a job", err, "is aborted even if its database has committed"); !errors.Is(err, takeover.ErrTorn) {
		t.Fatalf("%v is no ErrTorn", err)
	}

	plan, err := takeover.Promote(ctx, p.to.c, name, true)
	if err != nil || len(plan.Risks) != 1 || len(plan.Transactions) != 1 || plan.Transactions[0].StaysPrepared {
		t.Fatalf("%+v, %v", plan, err)
	}
	p.to.recover(token)
	p.to.wantValues("an abort", "out")
	p.to.take("q", "a")
}
