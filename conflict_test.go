package sekali_test

import (
	"testing"

	"sekali"
)

func TestAResultTellsAConflictFromARepeat(t *testing.T) {
	b := open(t)
	b.topic("t", 1, map[string]string{"sekali.dedup.window.ms": "3600000", "sekali.dedup.on.conflict": "drop"})
	b.put("t", named("a"))

	got := b.put("t", named("a"), sekali.Record{ID: "a", Value: []byte("corrected")}, named("b"))
	for i, want := range []sekali.Result{
		{Position: at("t", 0), Duplicate: true},
		{Position: at("t", 0), Duplicate: true, Conflict: true},
		{Position: at("t", 3)},
	} {
		if got[i] != want {
			t.Errorf("record %d: %+v, want %+v", i, got[i], want)
		}
	}
}
