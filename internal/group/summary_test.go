package group

import "testing"

func TestSummaryTellsWhetherMembersDivideTheTopics(t *testing.T) {
	for divided, first := range map[bool][]string{true: {"orders"}, false: {"orders", "refunds"}} {
		w := newWorld(t, testConfig())
		check := func(when string) {
			t.Helper()
			if got := w.group("g").summary(); len(got.Subscribed) != 2 || got.Divided != divided {
				t.Errorf("%v, %s: subscribed to %v, divided: %v", first, when, got.Subscribed, got.Divided)
			}
		}

		a := w.one()
		w.enter("refunds")
		a = w.join(asks(a.out.Member, first...))
		w.sync(a, nil)
		check("stable")

		w.restart()
		check("loaded")

		w.leave(Member{Member: a.out.Member})
		w.wantState(statePreparing, 1, 2)
		check("rebalancing")
	}
}
