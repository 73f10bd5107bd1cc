package sim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/coord"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
)

var recipeSeedsFlag = flag.Int("recipeseeds", 40, "how many seeds TestRecipe plays")

// TestRecipe plays three instances of the recipe for prepared transactions through the faults of TestTransactions.
func TestRecipe(t *testing.T) {
	slow.Sweep(t)
	play := func(t *testing.T, seed uint64, keep func([]TxnOp) []TxnOp) (TxnStats, *Violation, func(*testing.T)) {
		s, ops := RecipeScript(seed)
		ops = keep(ops)
		stats, v := playTxns(t, seed, s, ops)
		return stats, v, func(t *testing.T) {
			reportOf(t, "TestRecipe", seed, s, ops, v, func(ops []TxnOp) *Violation {
				_, v := playTxns(t, seed, s, ops)
				return v
			})
		}
	}
	if *seedFlag >= 0 {
		if _, v, report := play(t, uint64(*seedFlag), kept); v != nil {
			report(t)
		}
		return
	}
	var total RecipeStats
	seeds := *recipeSeedsFlag
	n, took, failed := campaign(t, seeds, func(t *testing.T, seed uint64) (*Violation, func(), func(*testing.T)) {
		stats, v, report := play(t, seed, func(ops []TxnOp) []TxnOp { return ops })
		return v, func() {
			s := stats.Recipe
			total = RecipeStats{total.Prepared + s.Prepared, total.Committed + s.Committed, total.Aborted + s.Aborted,
				total.Replaced + s.Replaced}
		}, report
	})
	fmt.Printf("sim: recipe: %d seeds in %.1f s: %+v\n", n, took, total)
	if !failed && n >= 40 && min(total.Prepared, total.Committed, total.Aborted, total.Replaced) == 0 {
		t.Errorf("%d seeds, and something was never met: %+v", n, total)
	}
}

// TestEveryCrashOfAPreparedTransaction ends the process before each change of a file, from the first recover to the end
// of a prepared transaction. In between the transaction meets everything that must not end it.
func TestEveryCrashOfAPreparedTransaction(t *testing.T) {
	slow.Sweep(t)
	for _, c := range []struct {
		v2   bool
		dies recipeStep // the program, before this step; toWrite: it does not
	}{{true, toWrite}, {false, toDecide}, {true, toCommit}} {
		points := 0
		for at, died := 1, true; died; at++ {
			for _, how := range crashes(at) {
				synctest.Test(t, func(t *testing.T) {
					if v := everyPreparedCrash(c.v2, c.dies, at, how.plan, &died); v != "" {
						t.Fatalf("%+v, %s before change %d: %s", c, how.name, at, v)
					}
				})
			}
			points = at
		}
		if points < 30 {
			t.Errorf("%+v: only %d points", c, points)
		}
	}
}

func everyPreparedCrash(v2 bool, dies recipeStep, at int, plan *vfs.CrashPlan, died *bool) (wrong string) {
	w := newTxnWorld(uint64(at), TxnSetup{
		Partitions: 1, IDs: 1, Groups: 1, SegmentBytes: 1 << 20, Timeout: 10 * time.Minute, Rewrite: 1000, Recipe: true,
	})
	defer w.caught(&wrong)
	w.seed = 1 // the same script at every point
	w.boot(nil)
	w.node.plant(at, plan)
	p := w.recipe
	in := p.run(v2, func(in *recipeInstance) bool { return in.next == toStore })
	t := in.c.cur
	w.meetEverything(in.c)
	if dies == toWrite {
		p.run(v2, func(*recipeInstance) bool { return t.answered })
	} else {
		p.run(v2, func(in *recipeInstance) bool { return in.next == dies }).stop(true)
		p.run(v2, func(in *recipeInstance) bool { return in.next == toFence }).stop(false) // two recoveries in a row
		p.run(v2, func(in *recipeInstance) bool { return in.next == toWrite })
	}
	*died = w.stats.Mines > 0
	w.node.plant(0, nil)
	p.finish()
	w.decided()
	if commit := dies != toDecide; t.hasData(w) && (t.committed != commit || t.denied == commit) {
		w.fail("committed %v, aborted %v", t.committed, t.denied)
	}
	w.abandon()
	return ""
}

// meetEverything confronts a prepared transaction with an abort, a new producer, a new group and its timeout.
func (w *txnWorld) meetEverything(c *txnClient) {
	expect := func(what string, want *kerr.Error, ask func(done func(*kerr.Error))) {
		var got *kerr.Error
		w.until(what, func() bool { return got == want }, func() {
			n := w.node
			ask(func(code *kerr.Error) {
				w.calls.put(n, func() {
					if got = code; code != want && !mayPass(code) {
						w.fail("%s gets %v, want %v", what, code, want)
					}
				})
			})
		})
	}
	w.node.clk.Advance(2 * w.setup.Timeout)
	w.tick(rand.New(rand.NewPCG(1, 1)))
	expect("an abort", kerr.ProducerFenced, func(done func(*kerr.Error)) {
		w.engine.Txns().End(coord.EndIn{TxnID: c.id.name, PID: c.pid, Epoch: c.epoch, TV: c.part().TV},
			func(_ coord.InitOut, code *kerr.Error) { done(code) })
	})
	expect("a new producer", kerr.ConcurrentTransactions, func(done func(*kerr.Error)) {
		w.engine.Txns().Init(coord.InitIn{TxnID: c.id.name, TimeoutMs: 1000, PID: -1, Epoch: -1},
			func(_ coord.InitOut, code *kerr.Error) { done(code) })
	})
	expect("a new partition", kerr.InvalidTxnState, func(done func(*kerr.Error)) {
		w.engine.Txns().Add(c.part(coord.TP{Topic: "other"}), nil, done)
	})
}
