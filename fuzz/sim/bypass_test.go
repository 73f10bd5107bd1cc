package sim

import (
	"cmp"
	"fmt"
	"testing"

	"sekali/internal/testkit/slow"
)

// bypassShare: the tests of the bypass play one seed for so many of -seeds.
const bypassShare = 5

// playBypass plays the one seed of -seed. Or else it plays many, and fails unless their power cuts meet the bypass.
func playBypass(t *testing.T, play func(t *testing.T, seed uint64, cuts *bypassCuts) (*Violation, func(*testing.T))) {
	var cuts bypassCuts
	if *seedFlag >= 0 {
		if v, report := play(t, uint64(*seedFlag), &cuts); v != nil {
			report(t)
		}
		return
	}

	seeds := max(*seedsFlag/bypassShare, 20)
	n, took, failed := campaign(t, seeds, func(t *testing.T, seed uint64) (*Violation, func(), func(*testing.T)) {
		v, report := play(t, seed, &cuts)
		return v, func() {}, report
	})

	during, after := cuts.during.Load(), cuts.after.Load()
	fmt.Printf("sim: %s: %d seeds in %.1f s: %d power cuts during a bypass, %d after one\n",
		t.Name(), n, took, during, after)
	if !failed && min(during, after) == 0 {
		t.Errorf("%d power cuts have come during a bypass and %d after one, want some of both", during, after)
	}
}

// TestBypass is TestSimulation with logs that change between the write-ahead log and their own files.
func TestBypass(t *testing.T) {
	slow.Sweep(t)
	playBypass(t, func(t *testing.T, seed uint64, cuts *bypassCuts) (*Violation, func(*testing.T)) {
		s, ops := Script(seed)
		s.WALBytes, s.Written, s.SyncFS = cmp.Or(s.WALBytes, 32<<10), false, false
		s.bypass = cuts

		run := func(t *testing.T, ops []Op) *Violation {
			_, _, v := play(t, seed, s, ops)
			return v
		}

		ops = kept(ops)
		v := run(t, ops)
		return v, func(t *testing.T) {
			reportOf(t, "TestBypass", seed, s, ops, v, func(ops []Op) *Violation { return run(t, ops) })
		}
	})
}

// TestBypassInTransactions does the same for TestTransactions, whose decisions and markers are in different logs.
func TestBypassInTransactions(t *testing.T) {
	slow.Sweep(t)
	playBypass(t, func(t *testing.T, seed uint64, cuts *bypassCuts) (*Violation, func(*testing.T)) {
		s, ops := TxnScript(seed)
		s.bypass = cuts

		run := func(t *testing.T, ops []TxnOp) *Violation {
			_, v := playTxns(t, seed, s, ops)
			return v
		}

		ops = kept(ops)
		v := run(t, ops)
		return v, func(t *testing.T) {
			reportOf(t, "TestBypassInTransactions", seed, s, ops, v, func(ops []TxnOp) *Violation { return run(t, ops) })
		}
	})
}
