package norecords

import (
	"encoding/json"
	"testing"
)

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

func TestTheSpanOfRelease060IsRead(t *testing.T) {
	var e entry
	if err := json.Unmarshal([]byte(`{"from":5,"to":6}`), &e); err != nil {
		t.Fatal(err)
	}
	if got := e.pass(5); got != 6 {
		t.Errorf("offset 5 leads to %d, want 6", got)
	}
}

func TestRelease060FindsItsSpanInAnEntry(t *testing.T) {
	stored, err := json.Marshal(entry{Span{5, 6}, Span{9, 10}})
	if err != nil {
		t.Fatal(err)
	}
	if want := `{"from":5,"to":6,"next":{"from":9,"to":10}}`; string(stored) != want {
		t.Errorf("stored %s, want %s", stored, want)
	}
}
