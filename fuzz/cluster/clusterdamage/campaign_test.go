package main

import (
	"bytes"
	"errors"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"sekali/fuzz/internal/campaign"
)

func TestSeedsRepeatAndCoverEveryHarm(t *testing.T) {
	covered := map[string]bool{}
	for seed := range uint64(campaign.Rounds) {
		p := newPlan(seed + 1)
		if covered[p.target.name+string(p.harm)] = true; !reflect.DeepEqual(p, newPlan(p.seed)) {
			t.Errorf("seed %d has two plans", p.seed)
		}
	}
	for _, target := range targets {
		for _, h := range harms {
			if want := !target.directory || h == missing || h == earlier; covered[target.name+string(h)] != want {
				t.Errorf("%s, %s: covered is not %v", target.name, h, want)
			}
		}
	}
}

func TestHarmHitsWrittenBytesOfItsTarget(t *testing.T) {
	written := bytes.Repeat([]byte("batch"), 100)
	zeros := make([]byte, 64<<10)
	now, then := append(bytes.Clone(written), zeros...), append([]byte("batch"), zeros...)
	for seed := range uint64(40) {
		h, dir, old := harms[seed%4], t.TempDir(), filepath.Join(t.TempDir(), "old")
		full, active := filepath.Join(dir, "t-0", "00.log"), filepath.Join(dir, "t-0", "10.log")
		if err := errors.Join(os.Mkdir(filepath.Dir(full), 0o700), os.WriteFile(full, written, 0o600),
			os.WriteFile(active, then, 0o600), campaign.CopyTree(old, dir), os.WriteFile(active, now, 0o600)); err != nil {
			t.Fatal(err)
		}
		did, err := inflict(rand.New(rand.NewPCG(seed, 0)), h, "active segment", dir, old)
		if err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(active)
		flipped := 0
		for i := range min(len(got), len(written)) {
			flipped += bits.OnesCount8(got[i] ^ now[i])
		}
		if !map[harm]bool{
			bit: flipped == 1 && len(got) == len(now), truncation: err == nil && len(got) < len(written),
			missing: errors.Is(err, os.ErrNotExist), earlier: bytes.Equal(got, then),
		}[h] {
			t.Errorf("%s: %d bytes are left, %d bits differ: %v", did, len(got), flipped, err)
		}
	}
}
