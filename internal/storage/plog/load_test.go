package plog

import (
	"strings"
	"testing"
	"time"
)

// TestSmallCheckpointsTakeTurns (case H3): of many logs with a few bytes each not all write their snapshot at once, yet
// each gets to it; one that has grown does not wait behind them.
func TestSmallCheckpointsTakeTurns(t *testing.T) {
	var load Load
	rigs := make([]*rig, checkpointBurst+11)
	for i := range rigs {
		rigs[i] = newRig(t, func(o *Options) { o.Load = &load })
		rigs[i].p(1, 0, 0, 1)
	}
	large := rigs[len(rigs)-1]
	large.log.Append(in(values(1, 0, 1, 0, strings.Repeat("x", checkpointSmall))))
	large.sync()
	for _, step := range []struct {
		pass time.Duration
		want int
	}{
		{checkpointAge, checkpointBurst + 1}, {0, checkpointBurst + 1},
		{4 * checkpointPace, checkpointBurst + 5}, {6 * checkpointPace, len(rigs)},
	} {
		done := 0
		for _, r := range rigs {
			r.clk.Advance(step.pass)
			if r.log.Tick(r.clk.Wall()); r.marks.get(MarkRecovery) > 0 {
				done++
			}
		}
		if done != step.want || large.marks.get(MarkRecovery) != 2 {
			t.Fatalf("%v later %d logs have a checkpoint, want %d; the large one at %d", step.pass, done, step.want,
				large.marks.get(MarkRecovery))
		}
	}
}
