package sim

import (
	"flag"
	"fmt"
	"slices"
	"testing"

	"sekali/internal/testkit/slow"
)

var (
	txnSeedsFlag = flag.Int("txnseeds", 150, "how many seeds TestTransactions plays")
	idsFlag      = flag.Bool("ids", false, "TestTransactions plays only seeds with message ids, -txnseeds of them")
)

// ofCompactedTopics are the events that only seeds without message ids can meet.
var ofCompactedTopics = []string{
	"records compacted", "deaths of a compaction", "old batches sent again", "power cuts in a swap",
	"trims", "trims into a transaction", "deletions by retention",
}

// nthWithMessages returns the nth seed that TxnScript gives message ids, counted from 1.
func nthWithMessages(n uint64) uint64 { return 4*n - 3 }

// playTxns runs operations in a bubble of its own.
func playTxns(t *testing.T, seed uint64, s TxnSetup, ops []TxnOp) (stats TxnStats, v *Violation) {
	inBubble(t, seed, func() *Violation {
		stats, v = RunTxns(seed, s, ops)
		return v
	})
	return stats, v
}

// TestTransactions plays seeds with transactions, -txnseeds of them or the one of -seed, on all processors, and stops
// at the first that finds something wrong.
func TestTransactions(t *testing.T) {
	slow.Sweep(t)
	if *seedFlag >= 0 {
		oneTxns(t, uint64(*seedFlag))
		return
	}
	var total TxnStats
	n, took, failed := campaign(t, *txnSeedsFlag, func(t *testing.T, seed uint64) (*Violation, func(), func(*testing.T)) {
		if *idsFlag {
			seed = nthWithMessages(seed)
		}
		s, ops := TxnScript(seed)
		stats, v := playTxns(t, seed, s, ops)
		return v, func() { total.add(&stats) }, func(t *testing.T) { reportTxns(t, seed, s, ops, v) }
	})
	fmt.Printf("sim: transactions: %d seeds in %.1f s: %+v\n", n, took, total)
	if !failed && *txnSeedsFlag >= 100 {
		for _, name := range total.missing() {
			if !*idsFlag || !slices.Contains(ofCompactedTopics, name) {
				t.Errorf("%d seeds, and none met: %s", *txnSeedsFlag, name)
			}
		}
	}
}

func oneTxns(t *testing.T, seed uint64) {
	s, ops := TxnScript(seed)
	ops = kept(ops)
	stats, v := playTxns(t, seed, s, ops)
	if v != nil {
		reportTxns(t, seed, s, ops, v)
	}
	t.Logf("seed %d: %+v", seed, stats)
}

// reportTxns prints a violation of TestTransactions.
func reportTxns(t *testing.T, seed uint64, s TxnSetup, ops []TxnOp, v *Violation) {
	reportOf(t, "TestTransactions", seed, s, ops, v, func(ops []TxnOp) *Violation {
		_, v := playTxns(t, seed, s, ops)
		return v
	})
}
