package cluster

import (
	"testing"
	"time"
)

func TestPreferredLeadersReturnAtABoundedRateOrNever(t *testing.T) {
	for interval, want := range map[time.Duration][]int{0: {100, 100, 50, 0}, -1: {0, 0, 0, 0}} {
		f := newFixture(t)
		f.create("t", 750, 3)
		f.down(2)
		f.settle()
		f.up(2)
		f.catchUp()
		c := newController(1, f.policy, Timers{Rebalance: interval}.withDefaults(), nil)
		c.observe(f.v, 0)
		var got []int
		for now := settleTime; len(got) < len(want); now += controllerTick {
			changes := c.plan(f.v, f.v.Node(1).Epoch, now)
			f.must(changes...)
			got = append(got, len(changes))
		}
		equal(t, "elections in each second", got, want)
	}
}
