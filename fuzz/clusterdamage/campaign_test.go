package main

import (
	"bytes"
	"errors"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"sekali/fuzz/internal/workload"
)

func TestSeedsRepeatAndCoverEveryHarm(t *testing.T) {
	plans, err := choosePlans(1, *rounds, "")
	if err != nil {
		t.Fatal(err)
	}
	covered := map[string]bool{}
	for _, p := range plans {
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
	now, then := append(bytes.Clone(written), zeros[:]...), append([]byte("batch"), zeros[:]...)
	for seed := range uint64(40) {
		h, dir, old := harms[seed%4], t.TempDir(), filepath.Join(t.TempDir(), "old")
		full, active := filepath.Join(dir, "t-0", "00.log"), filepath.Join(dir, "t-0", "10.log")
		if err := errors.Join(os.Mkdir(filepath.Dir(full), 0o700), os.WriteFile(full, written, 0o600),
			os.WriteFile(active, then, 0o600), copyTree(old, dir), os.WriteFile(active, now, 0o600)); err != nil {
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

var messages = map[string]string{
	"sekali: /d/sekali.quorum/member/snap/db is damaged; remove /d/sekali.quorum.": moveAside + "sekali.quorum",
	"sekali: sekali.cluster is damaged: remove sekali.cluster, or empty it":        moveAside + "sekali.cluster",
	"sekali: etcd: EOF; start this node again. If that fails, move /d aside":       moveAside + everything,
	"sekali: /d/sekali.replicas is damaged\nRun `sekali check --repair /d`":        repair,
	"sekali: the data directory is an old copy. Empty the data directory":          moveAside + everything,
	"sekali: /d/sekali.format is damaged":                                          "",
	"sekali: unexpected EOF; run sekali check --repair":                            "",
	"sekali: /d/sekali.format is damaged; remove /d/../other/file":                 "",
}

func TestAdvice(t *testing.T) {
	for message, want := range messages {
		log := "sekali: remove sekali.meta\ntime=1 msg=starting\n" + message + "\n"
		got, err := advised(lastMessage(log), "/d", []string{startAgain})
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", message, got, err, want)
		}
	}
}

func TestSummaryCountsTheWorstFailure(t *testing.T) {
	p := plan{target: targets[1], harm: bit}
	got := summary([]result{{plan: p}, {plan: p, steps: []string{repair}},
		{plan: p, err: errors.Join(errStuck, workload.ErrLost)}, {plan: p, err: errors.New("no ports")}})
	for _, want := range []string{
		"| FAIL: lost | FAIL: not set up |\n", "| sealed segment | bit | 1 | 1 | 1 | 1 |\n", "2 of 4 rounds", "--repair (1)",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in:\n%s", want, got)
		}
	}
}
