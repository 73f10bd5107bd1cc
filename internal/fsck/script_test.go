package fsck

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sekali/batch"
	"sekali/coord"
	"sekali/internal/engine"
	"sekali/internal/storage/plog"
	"sekali/internal/testkit"
	"sekali/internal/testkit/slow"
	"sekali/internal/vfs"
	"sekali/segment"
)

// A script says what is written to a-0, a word for each offset: "a" is a batch of producer a, "a+" its commit, "a-" its
// abort, "." a batch of nobody. "|" rolls the segment, and "a?" adds a-0 to a's transaction without a batch.

// scripted runs a script and returns the directory, stopped or killed, and what readers of committed records find.
func scripted(t *testing.T, tv int8, kill bool, script string) (was map[string][]byte, want []string) {
	m := vfs.NewMem()
	h := mustOpenHome(t, m)
	if err := h.Create("a", 2, map[string]string{"segment.ms": "1000", "retention.ms": "-1"}); err != nil {
		t.Fatal(err)
	}
	h.MustClose(t)
	w := &scriptRun{teller: openTeller(t, m), tv: tv, who: map[string]coord.InitOut{}, seq: map[string]int32{}}
	for word := range strings.FieldsSeq(script) {
		w.Clock.Advance(2 * time.Millisecond)
		w.say(word)
	}
	if kill {
		w.fileMarks(t)
	}
	want = readCommitted(t, w.home, "a")
	return w.leave(m, kill), want
}

// scriptRun is a script under way.
type scriptRun struct {
	*teller
	tv  int8
	who map[string]coord.InitOut
	seq map[string]int32
}

func (w *scriptRun) say(word string) {
	l, err := w.Log("a", 0)
	id := word[:1]
	switch {
	case err != nil:
	case word == "|":
		w.Tick(3)
	case word == ".":
		_, err = w.Put("a", 0, -1, 0, 0, "plain")
	case word[1:] == "?":
		w.add(id)
	case len(word) == 1:
		w.write(l, id)
	default:
		p := w.who[id]
		next := ask(w.t, func(done func(coord.InitOut, *kerr.Error)) {
			w.e.Txns().End(coord.EndIn{TxnID: id, PID: p.PID, Epoch: p.Epoch, TV: w.tv, Commit: word[1] == '+'}, done)
		})
		if w.tv == 2 {
			w.who[id], w.seq[id] = next, 0
		}
	}
	if err == nil {
		err = l.Flush(l.Offsets().End)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *scriptRun) add(id string) coord.InitOut {
	p, ok := w.who[id]
	if !ok {
		p = w.init(id)
		w.who[id] = p
	}
	if code := w.e.Add(coord.Part{TxnID: id, PID: p.PID, Epoch: p.Epoch, TV: w.tv, TPs: w.a[:1]}); code != nil {
		w.t.Fatal(code)
	}
	return p
}

func (w *scriptRun) write(l *plog.Log, id string) {
	p := w.add(id)
	v := crafted(p.PID, p.Epoch, w.seq[id], 1, batch.AttrTransactional)
	w.seq[id]++
	b := &engine.Batch{Log: l, TP: w.a[0],
		In: plog.AppendIn{Batch: v, Checked: batch.Checked{MaxTime: v.MaxTime()}, Version: 11}}
	w.e.AppendTxn(coord.Part{TxnID: id, PID: p.PID, Epoch: p.Epoch}, false, []*engine.Batch{b}, nil)
	if b.Err != nil || b.Code != nil {
		w.t.Fatal(b.Err, b.Code)
	}
}

// drawScript makes a script of up to three producers, and tells how many offsets it has in front of two plain ones.
func drawScript(r *rand.Rand) (script string, offsets int) {
	var words []string
	open := map[string]bool{}
	ids, aborts, rolls := []string{"a", "b", "c"}[:1+r.IntN(3)], r.IntN(3) > 0, r.IntN(3) > 0
	end := func(id string) {
		words, open[id] = append(words, id+[]string{"+", "-"}[btoi(aborts && r.IntN(2) == 0)]), false
	}
	for range 8 + r.IntN(8) {
		switch id := ids[r.IntN(len(ids))]; {
		case r.IntN(6) == 0:
			words = append(words, ".")
		case open[id] && r.IntN(5) < 2:
			end(id)
		default:
			words, open[id] = append(words, id), true
		}
		if rolls && r.IntN(4) == 0 {
			words = append(words, "|")
		}
	}
	for _, id := range ids {
		if open[id] {
			end(id)
		}
	}
	script = strings.Join(words, " ")
	return script + " . .", len(words) - strings.Count(script, "|")
}

// harm is what is lost of a-0: batches, which are zeroed, and perhaps the transaction indexes of their segments and the
// checksums of all. A file is "gone" or "empty".
type harm struct {
	offsets       []int64
	indexes, sums string
}

// drawHarm loses one or two places of one or two batches. Two stay in between: nothing vouches for the offset of one.
func drawHarm(r *rand.Rand, offsets int) (h harm) {
	at := r.IntN(offsets)
	for range 1 + r.IntN(2) {
		for n := 1 + r.IntN(2); n > 0 && at < offsets; n, at = n-1, at+1 {
			h.offsets = append(h.offsets, int64(at))
		}
		at += 2 + r.IntN(4)
	}
	ways := []string{"", "", "gone", "empty"}
	h.indexes, h.sums = ways[r.IntN(4)], ways[r.IntN(4)]
	return h
}

// do returns the directory with the harm done, and what is left of want.
func (h harm) do(t *testing.T, was map[string][]byte, want []string) (*vfs.Mem, []string) {
	changed := maps.Clone(was)
	spoil := func(name, how string) {
		if how == "gone" {
			delete(changed, name)
		} else if how == "empty" {
			changed[name] = nil
		}
	}
	for _, name := range logsOf(was, "a-0") {
		changed[name] = slices.Clone(was[name])
		for _, b := range batchesOf(t, testkit.Written(was[name])) {
			if slices.Contains(h.offsets, b.v.BaseOffset()) {
				clear(changed[name][b.pos:][:len(b.v)])
				want = without(want, b.v)
				spoil(strings.TrimSuffix(name, segment.LogSuffix)+segment.TxnSuffix, h.indexes)
			}
		}
	}
	spoil(homeDir+"/a-0/"+plog.AbortedFile, h.sums)
	return laidOut(t, changed), want
}

// TestRepairOfInterleavedTransactions (I10): wherever batches of interleaved producers are lost, one repair leaves
// no damage but a guessed marker, and no record changes its outcome unless the plan has called it not known.
func TestRepairOfInterleavedTransactions(t *testing.T) {
	slow.Sweep(t)
	t.Parallel()
	seeds, doubts, wrong := 40, 0, 0
	if os.Getenv(sizeVar) != "" {
		seeds = 1000
	}
	const harms = 12
	for seed := range seeds {
		r := rand.New(rand.NewPCG(uint64(seed), 1))
		script, offsets := drawScript(r)
		tv, kill := int8(2*r.IntN(2)), r.IntN(4) == 0
		was, all := scripted(t, tv, kill, script)
		for range harms {
			h := drawHarm(r, offsets)
			t.Run(fmt.Sprintf("%s, version %d, killed %v, %v", script, tv, kill, h), func(t *testing.T) {
				m, want := h.do(t, was, all)
				got, plan := repairedAndRead(t, m, true)
				told, right := strings.Contains(plan, "OUTCOME NOT KNOWN"), slices.Equal(got, want)
				doubts, wrong = doubts+btoi(told), wrong+btoi(!right)
				if !right && !told {
					t.Errorf("committed readers find %q, want %q\n%s", got, want, plan)
				}
			})
		}
	}
	t.Logf("%d repairs, %d with a doubt, %d of these with another outcome", seeds*harms, doubts, wrong)
	if 20*doubts > seeds*harms {
		t.Errorf("%d of %d repairs were in doubt: who always doubts is never wrong", doubts, seeds*harms)
	}
}

// TestRepairOfScripts (I10): cases that once went wrong. Of none of them is the outcome in doubt.
func TestRepairOfScripts(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		harm   harm
	}{
		"it ends in the second breach":         {"a a+ a a . . . | a+ . .", harm{[]int64{3, 7}, "", ""}},
		"whose marker is lost gets its offset": {"a b b+ a+ . .", harm{[]int64{2}, "", ""}},
		"none behind the next transaction":     {"a c c+ c . . a+ . . c- . .", harm{[]int64{2, 6}, "", ""}},
		"two markers are lost":                 {"a a+ a a- . . a a+ a a- . .", harm{[]int64{3, 7}, "gone", ""}},
		"the last transaction wrote nothing":   {"a a- a a+ . . a a+ a? a- . .", harm{[]int64{3}, "", ""}},
		"a lost batch is no lost marker":       {"a a a a+ . .", harm{[]int64{1}, "", ""}},
		"the next marker is an abort, too":     {"a a+ a | a- | a a- a a+ . .", harm{[]int64{3}, "gone", ""}},
	} {
		for _, tv := range []int8{0, 2} {
			t.Run(fmt.Sprint(name, ", version ", tv), func(t *testing.T) {
				was, all := scripted(t, tv, false, c.script)
				m, want := c.harm.do(t, was, all)
				keepsOutcomes(t, m, want)
			})
		}
	}
}
