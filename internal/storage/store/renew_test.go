package store

import (
	"context"
	"path"
	"testing"
	"time"

	"sekali/internal/vfs"
)

// TestRenew: a restored directory gives out neither producer ids nor leader epochs of the life it was copied from.
func TestRenew(t *testing.T) {
	ctx, m := context.Background(), vfs.NewMem()
	n := mustStart(t, m, nil)
	now := int64(1_800_000_000_000)
	first, err := ReservePIDs(ctx, n.m, now, 10)
	if err != nil {
		t.Fatal(err)
	}
	epoch := n.s.Epoch()
	mustClose(t, n)
	for _, age := range []time.Duration{time.Millisecond, time.Hour} {
		now += age.Milliseconds()
		if err := Renew(ctx, m, dataDir, now, age); err != nil {
			t.Fatal(err)
		}
		n = mustStart(t, m, nil)
		next, err := ReservePIDs(ctx, n.m, now, 10)
		if err != nil || next < first+10 || n.s.Epoch() < epoch+1<<16+int32(age.Seconds()) {
			t.Fatalf("ids from %d on, epoch %d, after %d and %d: %v", next, n.s.Epoch(), first, epoch, err)
		}
		if below := n.s.RenewedBelow(); below != next {
			t.Fatalf("ids below %d are of an earlier life, those of this one begin at %d", below, next)
		}
		first, epoch = next, n.s.Epoch()
		mustClose(t, n)
	}
}

// TestPIDsOfCopies: a directory that was copied, by whatever means, and opened while the original goes on, or after it,
// gives out no producer id that the original gave.
func TestPIDsOfCopies(t *testing.T) {
	ctx, m := context.Background(), vfs.NewMem()
	now := int64(1_800_000_000_000)
	n := mustStart(t, m, nil)
	if _, err := ReservePIDs(ctx, n.m, now, 1000); err != nil {
		t.Fatal(err)
	}
	mustClose(t, n)
	names, err := m.ReadDir(dataDir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, name := range names {
		if files[name], err = vfs.ReadFile(m, path.Join(dataDir, name)); err != nil {
			t.Fatal(err)
		}
	}
	given := map[int64]string{}
	for _, life := range []string{"original", "copy", "second copy"} {
		m := vfs.NewMem()
		if err := m.MkdirAll(dataDir, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, b := range files {
			if err := vfs.WriteFileAtomic(m, dataDir, name, b); err != nil {
				t.Fatal(err)
			}
		}
		n := mustStart(t, m, nil)
		for range 3 {
			now++
			first, err := ReservePIDs(ctx, n.m, now, 1000)
			if err != nil {
				t.Fatal(err)
			}
			for pid := first; pid < first+1000; pid++ {
				if other := given[pid]; other != "" {
					t.Fatalf("producer id %d: by the %s and the %s", pid, other, life)
				}
				given[pid] = life
			}
		}
		mustClose(t, n)
	}
}
