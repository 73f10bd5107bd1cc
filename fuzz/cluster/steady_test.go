package cluster

import (
	"context"
	"flag"
	"os/exec"
	"slices"
	"testing"
	"time"
)

var busyFor = flag.Duration("busy", 30*time.Second, "how long TestCaseBusyLoops lasts")

// staysSteady requires that writes go on, no leader changes, and the ISRs do not keep shrinking.
func (t *trial) staysSteady(d time.Duration) {
	epochs := func() (all []int32) {
		for _, name := range []string{topic, "__consumer_offsets"} {
			for _, p := range t.partitionsAt(t.Nodes[0], name) {
				all = append(all, p.LeaderEpoch)
			}
		}
		return all
	}
	before, shrinks, sizes := epochs(), 0, map[int32]int{}
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, p := range t.partitionsAt(t.Nodes[0], topic) {
			if len(p.ISR) < sizes[p.Partition] {
				shrinks++
			}
			sizes[p.Partition] = len(p.ISR)
		}
	}
	t.flows()
	if after := epochs(); !slices.Equal(before, after) || shrinks > partitions*int(1+d/time.Minute) {
		t.Errorf("the leader epochs went from %v to %v, and ISRs shrank %d times", before, after, shrinks)
	}
	for _, n := range t.Nodes {
		for _, sign := range []string{"this node was fenced", "this node is demoted", "out of touch", "leader resigns"} {
			if t.logged(n, sign) > 0 {
				t.Errorf("node %d has logged %q", n.ID, sign)
			}
		}
	}
	t.Logf("ISRs shrank %d times in %v", shrinks, d)
}

func TestCaseAllDisksAreSlow(t *testing.T) {
	runCaseWith(t, 10*time.Second, func(g growing) {
		ok(t, g.Rebalance(g.ctx))
		for _, n := range g.Nodes {
			strace, err := n.DelayFlushes(700 * time.Millisecond)
			ok(t, err)
			defer strace.Kill()
		}
		g.staysSteady(45 * time.Second)
	})
}

func TestCaseBusyLoops(t *testing.T) {
	runCase(t, func(g growing) {
		ok(t, g.Rebalance(g.ctx))
		ctx, cancel := context.WithCancel(g.ctx)
		defer cancel()
		for range 8 {
			loop := exec.CommandContext(ctx, "sh", "-c", "while kill -0 $PPID; do :; done")
			ok(t, loop.Start())
			t.Cleanup(func() { _ = loop.Wait() })
		}
		g.staysSteady(*busyFor)
	})
}
