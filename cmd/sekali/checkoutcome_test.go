package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/batch"
	"sekali/internal/vfs"
	"sekali/segment"
)

// payerOutcomes are those of the transactions that decidedHome runs: c commits, a aborts.
const payerOutcomes = "caccaacac"

// decidedHome is a directory in which one producer has run transactions of one record, pace apart, and what readers of
// committed records find in it. A killed one has no snapshot and no transaction index that tells of any of them.
func decidedHome(t *testing.T, tv int8, pace time.Duration, kill bool) (was map[string][]byte, want []string) {
	t.Helper()
	m := vfs.NewMem()
	w := openTeller(t, m)
	p := w.init("payer")
	for i, outcome := range payerOutcomes {
		seq := int32(i)
		if tv == 2 {
			seq = 0
		}
		w.clk.Advance(pace)
		if next := w.transact("payer", p, tv, seq, func(bool) bool { return outcome == 'c' }); tv == 2 {
			p = next
		}
	}
	w.tick(3)
	want = readCommitted(t, w.home, "a")
	if len(want) != strings.Count(payerOutcomes, "c") {
		t.Fatalf("committed readers find %q", want)
	}
	if !kill {
		w.mustClose()
		return files(t, m, homeDir), want
	}
	after := m.Kill()
	w.e.Close()
	w.abandon()
	return files(t, after, homeDir), want
}

// lostAndRepaired zeroes the batches [from, to) of a-0, removes its files that end in gone, repairs and starts. It
// returns what readers of committed records find, the plan, and what is left of want without the zeroed records.
func lostAndRepaired(t *testing.T, was map[string][]byte, want []string, from, to int, gone string) (
	got, left []string, plan string) {
	t.Helper()
	file := homeDir + "/a-0/" + segment.Name(0, segment.LogSuffix)
	changed := maps.Clone(was)
	changed[file] = slices.Clone(was[file])
	left = want
	for _, b := range batchesOf(t, batch.Written(was[file]))[from:to] {
		clear(changed[file][b.pos : b.pos+len(b.v)])
		left = without(left, b.v)
	}
	if gone != "" {
		delete(changed, homeDir+"/a-0/"+segment.Name(0, gone))
	}
	m := laidOut(t, changed)
	rep := checkHome(t, m)
	var said strings.Builder
	for _, r := range rep.plans() {
		r.describe(&said)
	}
	if after := repaired(t, m, rep); after.Damage > 0 {
		t.Fatalf("after the repair: %+v\n%s", damages(after), said.String())
	}
	w := openTeller(t, m)
	got = readCommitted(t, w.home, "a")
	w.mustClose()
	if after := checkHome(t, m); after.Damage > 0 {
		t.Fatalf("after a start and a stop: %+v\n%s", damages(after), said.String())
	}
	return got, left, said.String()
}

// TestRepairKeepsOutcomes (I10): whichever batches are lost, markers among them, the records that are left are
// committed or aborted as they were, also where no snapshot and no transaction index tells.
func TestRepairKeepsOutcomes(t *testing.T) {
	for _, tv := range []int8{0, 2} {
		for _, c := range []struct {
			kill bool
			gone string
		}{{true, ""}, {false, ""}, {false, segment.TxnSuffix}} {
			t.Run(fmt.Sprintf("version %d, %+v", tv, c), func(t *testing.T) {
				was, want := decidedHome(t, tv, 2*time.Millisecond, c.kill)
				for from := range 2 * len(payerOutcomes) {
					for to := from + 1; to <= min(from+3, 2*len(payerOutcomes)); to++ {
						got, left, plan := lostAndRepaired(t, was, want, from, to, c.gone)
						if !slices.Equal(got, left) || strings.Contains(plan, "NOT KNOWN") {
							t.Fatalf("batches %d to %d are lost: committed readers find %q, want %q\n%s", from, to-1, got,
								left, plan)
						}
					}
				}
			})
		}
	}
}

// TestRepairTellsUnknownOutcomes: decisions of one epoch within one millisecond cannot be told apart. Wherever an
// outcome changes for it, the plan has said that it is not known.
func TestRepairTellsUnknownOutcomes(t *testing.T) {
	was, want := decidedHome(t, 0, 0, true)
	changed := 0
	for marker := 1; marker < 2*len(payerOutcomes); marker += 2 {
		got, left, plan := lostAndRepaired(t, was, want, marker, marker+1, "")
		if slices.Equal(got, left) {
			continue
		}
		changed++
		if !strings.Contains(plan, "OUTCOME NOT KNOWN") {
			t.Errorf("marker %d is lost: committed readers find %q, not %q\n%s", marker, got, left, plan)
		}
	}
	if changed == 0 {
		t.Error("no outcome was in doubt: the test shows nothing")
	}
}
