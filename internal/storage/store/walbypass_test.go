package store

import (
	"errors"
	"slices"
	"testing"
	"time"

	"sekali/internal/vfs"
)

// modelDevice has the milliseconds for a MiB: of the ring's write, of rounds with their checkpoints, and of a bypass.
type modelDevice struct{ write, ring, bypass time.Duration }

// run does laps of equal rounds, and returns their time as a share of what the ring alone would take.
func (d modelDevice) run(b *ringBypass, laps int, busy bool) float64 {
	const roundMiB = 4
	var cost deviceCost
	cost.perMiB.add(d.write * time.Millisecond)
	round := roundLoad{bytes: roundMiB << 20}
	if busy {
		round.busy = round.bytes
	}

	var total, ringAlone time.Duration
	for range laps * (WALBytesDefault >> 20) / roundMiB {
		perMiB := d.ring
		if b.on {
			perMiB = d.bypass
		}
		b.note(round, roundMiB*perMiB*time.Millisecond, WALBytesDefault, &cost)
		total += perMiB
		ringAlone += d.ring
	}
	return float64(total) / float64(ringAlone)
}

func TestWALBypassTakesTheFasterWay(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		device modelDevice
		busy   bool
		most   float64
	}{
		"few bytes":      {modelDevice{8, 16, 10}, true, 0.65},
		"few operations": {modelDevice{8, 20, 60}, true, 1.002},
		"a close loss":   {modelDevice{8, 16, 17}, true, 1.002},
		"a fast disk":    {modelDevice{1, 5, 6}, true, 1},
		"a light load":   {modelDevice{8, 40, 80}, false, 1},
	} {
		if got := c.device.run(new(ringBypass), 1000, c.busy); got > c.most {
			t.Errorf("%s: %.4f of the ring's time, want at most %v", name, got, c.most)
		}
	}
}

func TestWALBypassFollowsAChange(t *testing.T) {
	t.Parallel()
	volume, fast, fewOperations := modelDevice{8, 16, 10}, modelDevice{1, 5, 6}, modelDevice{8, 20, 60}
	var b ringBypass

	volume.run(&b, 2, true)
	equal(t, "bypass on a slow disk", b.on, true)
	fast.run(&b, bypassLaps+1, true)
	equal(t, "bypass after the disk has recovered", b.on, false)

	volume.run(&b, 20, true)
	fewOperations.run(&b, 1, true)
	equal(t, "bypass after the operations have run out", b.on, false)

	fewOperations.run(&b, 1000, true)
	volume.run(&b, backoffLapsMax, true)
	if got := volume.run(&b, 100, true); got > 0.65 {
		t.Errorf("%.2f of the ring's time after the operations are back", got)
	}
}

// The logs change between the ring and their own files, and the node ends after each step.
func TestWALBypassKeepsEveryRound(t *testing.T) {
	t.Parallel()
	const partitions, large, small = 40, 30 << 10, 1 << 10
	steps := []struct {
		size           int
		bypass, inRing bool
	}{{large, false, true}, {large, true, false}, {small, true, true}, {large, true, false}, {large, false, true}}

	for _, end := range []func(*vfs.Mem, *node) *vfs.Mem{kill, cutPower} {
		for last := 1; last < len(steps); last++ {
			m := vfs.NewMem()
			n := mustStart(t, m, withRing(4096))
			topic := n.create(t, "t", partitions, nil)
			for _, step := range steps[:last+1] {
				before := n.s.WAL().Rounds
				choose := func() { n.s.sync.bypass.begin(step.bypass) }
				ok(t, errors.Join(commitTogether(t, n, topic, step.size, choose)...))
				equal(t, "the round went through the ring", n.s.WAL().Rounds > before, step.inRing)
			}

			n = mustStart(t, end(m, n), nil)
			for p := range partitions {
				var want []string
				for _, step := range steps[:last+1] {
					want = append(want, sizedValue(p, step.size))
				}
				if got := readAll(log(t, n, "t", int32(p))); !slices.Equal(got, want) {
					t.Fatalf("after step %d, partition %d holds %.10q", last, p, got)
				}
			}
			mustClose(t, n)
		}
	}
}
