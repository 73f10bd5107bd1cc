package norecords

import "testing"

func TestADeletionThatIsCalledOffLeavesTheSpanAtTheStart(t *testing.T) {
	e := entry{}.announcing(Span{5, 6}, 0)
	e = e.announcing(Span{9, 10}, 6)
	e = e.announcing(Span{13, 14}, 6)

	for offset, want := range map[int64]int64{4: 4, 5: 6, 6: 6, 12: 12, 13: 14} {
		if got := e.pass(offset); got != want {
			t.Errorf("offset %d leads to %d, want %d", offset, got, want)
		}
	}
}
