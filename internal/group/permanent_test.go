package group

import (
	"testing"
	"time"
)

func TestOffsetsStayUnlessMemoryRunsShort(t *testing.T) {
	advance := func(w *world, partition int32) {
		in := staged("g", 9, partition, 5)
		in.From = map[int]int64{0: -1}
		w.mustStage(in)
		w.end(9, true)
	}
	member := func(w *world) {
		w.mustCommit(w.memberCommit("orders"))
		w.advance(time.Second)
		w.leaveAll()
	}
	released := func(w *world) { // by a transaction, without a condition
		w.mustStage(staged("g", 9, 0, 5))
		w.end(9, true)
		if c := w.group("g").offsets.live[tpKey{"orders", 0}]; c.mark != unmarked || c.expireMs >= 0 {
			t.Fatalf("stored as %+v", c)
		}
		w.advance(time.Second)
	}
	visitor := func(w *world) {
		in := w.memberCommit("orders")
		in.Offsets[0].LeaderEpoch = 0
		w.mustCommit(in)
		w.mustCommit(in)
		w.leaveAll()
	}
	loop := func(w *world) {
		in := staged("g", 9, 0, 5)
		in.Member.Member, in.Generation, in.Offsets[0].Metadata = w.stableGroup("orders"), 1, "m"
		w.mustStage(in)
		w.end(9, true)
		w.leaveAll()
	}
	changed := func(change func(*CommitIn)) func(*world) {
		in := plain("g", 0, 5)
		change(&in)
		return func(w *world) { w.mustCommit(in) }
	}
	brief := changed(func(in *CommitIn) { in.RetainMs = 1000 })
	for name, c := range map[string]struct {
		commit            func(*world)
		withRoom, crowded int64
	}{
		"with a condition":            {func(w *world) { advance(w, 0) }, 5, 5},
		"then a member came and left": {func(w *world) { advance(w, 0); w.stableGroup("orders"); w.leaveAll() }, 5, 5},
		"without the mark":            {released, 5, -1},
		"unmarked, a member left":     {func(w *world) { released(w); w.stableGroup("orders"); w.leaveAll() }, 5, -1},
		"unmarked, a member stays":    {func(w *world) { released(w); w.stableGroup("bills") }, 5, 5},
		"unmarked, a member commits":  {func(w *world) { released(w); visitor(w) }, 5, -1},
		"marked, a member commits":    {func(w *world) { advance(w, 0); visitor(w) }, 5, 5},
		"of a member's transaction":   {loop, 5, -1},
		"reset by an operator":        {func(w *world) { advance(w, 0); w.mustCommit(plain("g", 0, 5)) }, 5, 5},
		"marked, then a retention":    {func(w *world) { advance(w, 0); brief(w) }, 5, 5},
		"a member, then a retention":  {func(w *world) { advance(w, 0); visitor(w); brief(w) }, 5, 5},
		"unmarked, then a retention":  {func(w *world) { released(w); brief(w) }, -1, -1},
		"left to a worker":            {func(w *world) { member(w); advance(w, 1) }, 5, 5},
		"of a member":                 {member, 5, -1},
		"with a leader epoch":         {changed(func(in *CommitIn) { in.Offsets[0].LeaderEpoch = 0 }), 5, -1},
		"with metadata":               {changed(func(in *CommitIn) { in.Offsets[0].Metadata = "m" }), 5, -1},
		"with its own retention":      {brief, -1, -1},
	} {
		t.Run(name, func(t *testing.T) {
			w := expiryWorld(t)
			c.commit(w)
			w.restart()
			for i, step := range []struct {
				pass func(time.Duration)
				want int64
			}{{w.pass, c.withRoom}, {w.crowdedPass, c.crowded}} {
				step.pass(100 * day)
				w.restart()
				if got := w.offset("g", 0, false); got != step.want {
					t.Fatalf("pass %d: offset %d, want %d", i, got, step.want)
				}
			}
		})
	}
}
