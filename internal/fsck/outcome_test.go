package fsck

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"sekali/internal/engine"
	"sekali/internal/storage/plog"
	"sekali/internal/storage/store"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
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
		w.Clock.Advance(pace)
		if next := w.transact("payer", p, tv, seq, func(bool) bool { return outcome == 'c' }); tv == 2 {
			p = next
		}
	}
	w.fileMarks(t)
	want = readCommitted(t, w.home, "a")
	if len(want) != strings.Count(payerOutcomes, "c") {
		t.Fatalf("committed readers find %q", want)
	}
	return w.leave(m, kill), want
}

// leave stops a teller that runs on m, or kills it, and returns the files that are left.
func (w *teller) leave(m *vfs.Mem, kill bool) map[string][]byte {
	if !kill {
		w.mustClose()
		return files(w.t, m, homeDir)
	}
	after := m.Kill()
	w.e.Close()
	w.Abandon()
	return files(w.t, after, homeDir)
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
	for _, b := range batchesOf(t, testkit.Written(was[file]))[from:to] {
		clear(changed[file][b.pos : b.pos+len(b.v)])
		left = without(left, b.v)
	}
	if gone != "" {
		delete(changed, homeDir+"/a-0/"+segment.Name(0, gone))
	}
	got, plan = repairedAndRead(t, laidOut(t, changed), false)
	return got, left, plan
}

// repairedAndRead repairs and starts. It returns what readers of committed records find in a-0, and the plan.
func repairedAndRead(t *testing.T, m *vfs.Mem, guesses bool) (got []string, plan string) {
	t.Helper()
	rep := checkHome(t, m)
	var said strings.Builder
	for _, r := range rep.plans() {
		r.describe(&said)
	}
	// A marker that the plan has called a guess may then be seen to go against the coordinator's records.
	guess := func(f Finding) bool {
		return guesses && f.Rule == "I10" && strings.Contains(said.String(), "NOT KNOWN")
	}
	if after := repaired(t, m, rep); len(slices.DeleteFunc(damages(after), guess)) > 0 {
		t.Fatalf("after the repair: %+v\n%s", damages(after), said.String())
	}
	w := openTeller(t, m)
	got = readCommitted(t, w.home, "a")
	w.mustClose()
	if after := checkHome(t, m); len(slices.DeleteFunc(damages(after), guess)) > 0 {
		t.Fatalf("after a start and a stop: %+v\n%s", damages(after), said.String())
	}
	return got, said.String()
}

// TestRepairKeepsOutcomes (I10): whichever batches are lost, markers among them, the records that are left are
// committed or aborted as they were, also where no snapshot and no transaction index tells, and where all
// decisions share a millisecond.
func TestRepairKeepsOutcomes(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, tv := range []int8{0, 2} {
		for _, c := range []struct {
			kill bool
			gone string
			pace time.Duration
		}{{true, "", 2 * time.Millisecond}, {true, "", 0}, {false, "", 2 * time.Millisecond}, {false, segment.TxnSuffix, 0}} {
			t.Run(fmt.Sprintf("version %d, %+v", tv, c), func(t *testing.T) {
				t.Parallel()
				was, want := decidedHome(t, tv, c.pace, c.kill)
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

// TestRepairTellsUnknownOutcomes: without the decisions nothing tells how a transaction ended. Wherever an outcome
// changes for it, the plan has said that it is not known.
func TestRepairTellsUnknownOutcomes(t *testing.T) {
	was, want := decidedHome(t, 0, 0, true)
	was = withOffset(t, was, store.StartFile, engine.TxnTopic, int64(3*len(payerOutcomes)))
	changed := 0
	for marker := 1; marker < 2*len(payerOutcomes)-1; marker += 2 {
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

// withOffset sets the entry of a topic's first partition in an offset file.
func withOffset(t *testing.T, was map[string][]byte, file, topic string, offset int64) map[string][]byte {
	m := laidOut(t, was)
	all, err := store.ReadOffsets(m, homeDir, file)
	ok(t, err)
	all[store.Place{Topic: topic}] = offset
	ok(t, store.WriteOffsets(m, homeDir, file, all))
	return files(t, m, homeDir)
}

// A committed transaction has vanished above the durable mark. The abort before it is not taken for its marker.
func TestCommitLostAboveTheMark(t *testing.T) {
	was, _ := decidedHome(t, 0, 0, true)
	was = withOffset(t, was, store.MarkFile, "a", 16)
	for _, lost := range [][]int64{{16, 17}, {15, 16, 17}} {
		m, _ := harm{offsets: lost}.do(t, was, nil)
		found := damages(repaired(t, m, checkHome(t, m)))
		if len(found) != 1 || !strings.Contains(found[0].What, "the log ends without that marker") {
			t.Errorf("offsets %v are lost: %+v", lost, found)
		}
	}
}

// rolledHome is a stopped directory in which one producer has run transactions over many segments and
// several starts, and what readers of committed records find in it. The markers of many lie in the next segment.
func rolledHome(t *testing.T, tv int8) (was map[string][]byte, want []string) {
	t.Helper()
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	if err := h.Create("a", 2, map[string]string{"segment.ms": "1000"}); err != nil {
		t.Fatal(err)
	}
	h.MustClose(t)
	for start := range 3 {
		w := openTeller(t, m)
		w.Clock.Advance(time.Duration(start) * time.Hour)
		p := w.init("payer")
		for i, outcome := range payerOutcomes[3*start : 3*start+3] {
			w.Clock.Advance(2 * time.Millisecond)
			next := w.transact("payer", p, tv, int32(i*btoi(tv != 2)), func(bool) bool {
				w.Tick(3 * btoi(i != 1))
				return outcome == 'c'
			})
			if tv == 2 {
				p = next
			}
			w.Tick(3 * btoi(start == 1))
		}
		want = readCommitted(t, w.home, "a")
		w.mustClose()
	}
	return files(t, m, homeDir), want
}

// TestRepairKeepsOutcomesOfLostSegments (I10): one or two segments are lost, with their indexes or not, and so are the
// checksums of the transaction indexes, or not. One repair is enough, and what is left is committed or aborted as it
// was: to a reader, and again when all was made anew from the logs.
func TestRepairKeepsOutcomesOfLostSegments(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	sums := homeDir + "/a-0/" + plog.AbortedFile
	for _, tv := range []int8{0, 2} {
		was, want := rolledHome(t, tv)
		logs := logsOf(was, "a-0")
		if len(logs) < 8 {
			t.Fatalf("only %d segments", len(logs))
		}
		for from := 1; from+1 < len(logs); from++ {
			for way := range 2 * 3 * 3 {
				changed, left := maps.Clone(was), want
				for _, name := range logs[from:min(from+1+way%2, len(logs)-1)] {
					for _, b := range batchesOf(t, was[name]) {
						left = without(left, b.v)
					}
					txns := strings.TrimSuffix(name, segment.LogSuffix) + segment.TxnSuffix
					switch delete(changed, name); way / 2 % 3 {
					case 1:
						delete(changed, txns)
					case 2:
						changed[name], changed[txns] = make([]byte, len(was[name])), nil
					}
				}
				switch way / 6 {
				case 1:
					delete(changed, sums)
				case 2:
					changed[sums] = was[sums][:7]
				}
				t.Run(fmt.Sprintf("version %d, segment %d, way %d", tv, from, way), func(t *testing.T) {
					keepsOutcomes(t, laidOut(t, changed), left)
				})
			}
		}
	}
}

func keepsOutcomes(t *testing.T, m *vfs.Mem, want []string) {
	got, plan := repairedAndRead(t, m, false)
	if !slices.Equal(got, want) || strings.Contains(plan, "NOT KNOWN") {
		t.Fatalf("committed readers find %q, want %q\n%s", got, want, plan)
	}
	all := files(t, m, homeDir)
	maps.DeleteFunc(all, func(name string, _ []byte) bool {
		return strings.HasSuffix(name, "index") || strings.HasSuffix(name, snapshotSuffix)
	})
	w := openTeller(t, laidOut(t, all))
	defer w.mustClose()
	if got := readCommitted(t, w.home, "a"); !slices.Equal(got, want) {
		t.Fatalf("from the logs alone committed readers find %q, want %q\n%s", got, want, plan)
	}
}
