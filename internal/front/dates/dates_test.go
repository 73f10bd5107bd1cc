package dates

import (
	"testing"

	"sekali/internal/clock"
)

// A scrape and the node's own look note the same place. The read of the first finds only a marker, and that of the
// second a record which has arrived meanwhile.
func TestARecordIsSeenAfterAReadThatFoundNone(t *testing.T) {
	const wall, written = 9000, 5000
	r := New(nil, clock.NewSim(wall))

	first, second := []Ask{{End: 1}}, []Ask{{End: 2}}
	r.note(first)
	r.note(second)

	e := first[0].known
	for _, got := range []result{{next: 1}, {found: true, first: 1, next: 1, ms: written}} {
		e.reading = make(chan struct{})
		r.learn(e, got)
	}

	later := []Ask{{End: 2}}
	r.Date(t.Context(), later, 0)
	if got := later[0]; got.Ms != written || got.SeenMs != wall {
		t.Errorf("the record is of %d, and was seen at %d", got.Ms, got.SeenMs)
	}
}
