package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"sekali/internal/vfs"
)

func checkpoint(t testing.TB, r *Ring) {
	t.Helper()
	head, _ := r.Head()
	ok(t, r.Advance(head))
}

func wipeAll(t testing.TB, r *Ring) {
	t.Helper()
	for r.WipeDue() {
		ok(t, r.Wipe())
	}
}

// holds reports whether any block of the ring has data of the nth entry.
func holds(t testing.TB, fs vfs.FS, n int) bool {
	t.Helper()
	file, err := vfs.ReadFile(fs, ringPath)
	ok(t, err)
	return bytes.Contains(file, entry(0, n, 16).Data)
}

// Rounds of random sizes, checkpoints, seals and wipes take turns, and the power fails in the flush of a wipe.
func TestPowerCutInEveryWipe(t *testing.T) {
	cuts := 0
	for seed := range uint64(400) {
		m := vfs.NewMem()
		in := vfs.Inject(m)
		r, random := newRing(t, in, 12), rand.New(rand.NewPCG(seed, 0))
		var want []string

		for n := range 40 {
			round := []Entry{entry(0, n, 100+random.IntN(3*BlockBytes))}
			if _, err := r.Append(round); errors.Is(err, ErrFull) || random.IntN(4) == 0 {
				checkpoint(t, r)
				want = nil
			} else {
				want = append(want, fmt.Sprintf("0/%d", n+1))
			}
			if random.IntN(2) == 0 {
				ok(t, r.Seal())
			}
			if random.IntN(2) == 0 {
				r.Ripen()
			}
			if !r.WipeDue() || random.IntN(3) > 0 {
				continue
			}

			if n < int(seed%30) {
				wipeAll(t, r)
				expect(t, m, want...)
				continue
			}

			var after *vfs.Mem
			plan := vfs.CrashPlan{Seed: seed, KeepUnsynced: random.IntN(110), Garble: true}
			in.Add(vfs.Rule{Op: "datasync", Match: RingFile, Do: func() { after = m.Crash(plan) }})
			_ = r.Wipe() // of a dead process
			if rep := expect(t, after, want...); rep.Torn != nil || len(rep.Damage) > 0 {
				t.Fatalf("seed %d, round %d: %+v", seed, n, rep)
			}
			cuts++
			break
		}
	}
	if cuts < 100 {
		t.Errorf("only %d wipes", cuts)
	}
}

func TestWipeIsDurableAndSparesTheSeal(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 4)
	for n := range 3 {
		put(t, r, entry(0, n, 100))
	}
	checkpoint(t, r)
	put(t, r, entry(0, 3, 100))
	ok(t, r.Seal()) // in the place of the first round

	r.Ripen()
	if r.WipeDue() {
		t.Fatal("rounds are due before a whole period has passed")
	}
	r.Ripen()
	wipeAll(t, r)

	m = m.Crash(vfs.CrashPlan{})
	for n := range 4 {
		if got := holds(t, m, n); got != (n == 3) {
			t.Errorf("entry %d is in the file: %v", n, got)
		}
	}
	flip(t, m, ringPath, 3*BlockBytes+headerLen+entryLen)
	if rep := expect(t, m, "0/4!"); rep.Torn != nil {
		t.Errorf("without its seal, the damaged round passes for a torn one: %+v", rep)
	}
}

func TestRingThatLapsNeedsNoWipe(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 8)
	for range 8 {
		put(t, r, entry(0, 0, 100))
	}

	// Two of these rounds fill six blocks, so no lap reaches the last two.
	for range 5 {
		for range 2 {
			checkpoint(t, r)
			put(t, r, entry(0, 1, 2*BlockBytes))
		}
		r.Ripen()
		if r.WipeDue() {
			t.Fatal("a wipe is due")
		}
	}
	if holds(t, m, 0) {
		t.Error("the first lap is still in the blocks that the others leave out")
	}
}

func TestFailedWipeIsFinal(t *testing.T) {
	m := vfs.NewMem()
	r := newRing(t, m, 4)
	put(t, r, entry(0, 0, 100))
	checkpoint(t, r)
	r.Ripen()
	r.Ripen()

	m.FailSync(RingFile, 1, syscall.EIO)
	if err := r.Wipe(); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	if _, err := r.Append([]Entry{entry(0, 1, 100)}); !errors.Is(err, ErrFull) || r.WipeDue() {
		t.Errorf("I15: the ring goes on: %v", err)
	}
}
