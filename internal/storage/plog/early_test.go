package plog

import (
	"strings"
	"testing"
	"time"
)

func TestBusyLogsTakeTurnsForEarlyCheckpoints(t *testing.T) {
	var load Load
	var rigs []*rig
	for _, pieces := range []int32{1, 32, 32} {
		r := newRig(t, func(o *Options) { o.Load, o.Config.SegmentBytes = &load, checkpointBytes })
		for seq := range pieces {
			if _, err := r.log.Append(in(values(1, 0, seq, 0, strings.Repeat("x", earlyBytes/32)))); err != nil {
				t.Fatal(err)
			}
		}
		succeeds(t, r.sync())
		rigs = append(rigs, r)
	}
	for _, step := range []struct {
		pass time.Duration
		want [3]bool
	}{{earlyAge - 1, [3]bool{}}, {1, [3]bool{1: true}}, {earlyPace, [3]bool{1: true, 2: true}}} {
		var got [3]bool
		for i, r := range rigs {
			r.clk.Advance(step.pass)
			r.log.Tick(r.clk.Wall())
			got[i] = r.marks.get(MarkRecovery) > 0
		}
		if got != step.want {
			t.Fatalf("%v later these logs have a checkpoint: %v, want %v", step.pass, got, step.want)
		}
	}
}

func TestEarlyTurnsStayWithinTheAgeOfACheckpoint(t *testing.T) {
	var load Load
	for now := checkpointAge; now < 10*checkpointAge; now += checkpointAge {
		if wait := load.earlyTurn(now) - now; wait != 0 {
			t.Fatalf("at %v a log waits %v for turns that nobody needs any more", now, wait)
		}
		for ahead := range 3 * checkpointAge / earlyPace {
			if wait := load.earlyTurn(now) - now; wait > checkpointAge || wait <= min(ahead*earlyPace, checkpointAge-earlyAge) {
				t.Fatalf("at %v a log behind %d others waits %v", now, ahead+1, wait)
			}
		}
	}
}
