package cluster

import (
	"errors"
	"strings"
	"testing"
)

func TestGivingUpNeedsEveryLiveNodeToHeedIt(t *testing.T) {
	f := newFixture(t)
	f.create("t", 1, 3)
	f.converge()
	startOld := func(id int32) {
		r := f.record("old")
		r.GivesUp = f.v.Node(id).record.GivesUp
		f.must(register(f.v, id, r, false))
		f.up(id)
	}
	startOld(3)
	f.down(1, 2, 3)
	f.restart(1)
	startOld(2)
	if _, err := f.policy.markLost(f.v, 3, true); err == nil ||
		!strings.Contains(err.Error(), "node 2 runs release 0.3.0") {
		t.Fatal(err)
	}
	f.restart(2)
	if _, err := f.policy.markLost(f.v, 3, false); !errors.Is(err, ErrUnkept) ||
		!strings.Contains(err.Error(), "node 3 last ran release 0.3.0") || !strings.Contains(err.Error(), "in t-0, ") {
		t.Fatal(err)
	}
	equal(t, "after the upgrade", f.granted(f.policy.markLost(f.v, 3, true)), nil)
	equal(t, "awaited", f.v.Awaited(f.p()), nil)
	startOld(1)
	f.restart(2)
	equal(t, "awaited by a controller that was rolled back", f.v.Awaited(f.p()), []int32{3})
}
