package front

import (
	"sync/atomic"
	"testing"

	"sekali/internal/clock"
)

func TestCallsThatArePlannedTakeThePartitionsInTurn(t *testing.T) {
	to := &route{Topic: Topic{BatchBytesMax: testBatchBytes}, leaders: []string{"a", "b"}, turn: new(atomic.Uint32)}
	caller := newClient(clock.Real(), clientID, nil).As(Owner)
	records := make([]Record, testBatchBytes/recordBound+1) // only their exact size tells that they fit into a batch

	var calls [2]int
	for range 10 {
		a := &appending{Caller: caller, records: records}
		if _, ok := to.fit(records, &a.o); ok {
			t.Fatal("the call needs no plan")
		}
		if err := a.divide(to); err != nil {
			t.Fatal(err)
		}
		calls[a.parts[0].partition]++
	}

	if calls != [2]int{5, 5} {
		t.Errorf("the partitions got %v calls, want 5 each", calls)
	}
}
