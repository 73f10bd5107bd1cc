package mirror

import (
	"testing"

	"sekali/internal/mirror"
)

func TestSwitchAndTheWayBack(t *testing.T) {
	p := newPair(t, "a", "b", "empty")
	p.from.write("a", "1")
	m := p.run(mirror.Options{})
	p.catchUp()
	p.from.transact("2", "a", "b")
	p.from.commit("g", "a", 2)
	if st := p.catchUp(); len(st.Problems) > 0 || st.Lag != 0 || st.CopiedOffsets != 5 || st.SecondsLeft != 0 {
		t.Fatalf("%+v", st)
	}
	p.wantSame("a", "b")
	must(t, p.switchOver())
	must(t, m.exit())
	must(t, p.switchOver())
	must(t, p.run(mirror.Options{}).exit())
	p.to.wantOffset("M11", "g", "a", 2)
	p.to.transact("3", "a", "b")
	p.to.commit("g", "a", 5)

	back := &pair{t, p.to, p.from}
	back.run(mirror.Options{Adopt: true})
	back.catchUp()
	back.wantSame("a", "b")
	must(t, back.switchOver())
	p.from.transact("4", "a")
	p.from.wantValues("M7", "a", "1", "2", "3", "4")
	p.from.wantOffset("M11", "g", "a", 5)
}
