package loadgen

import (
	"testing"
	"time"
)

// TestOpenLoop: with a rate, a turn is due when its time has come, whatever became of those before; a stall of the
// broker counts for every record that was due in it.
func TestOpenLoop(t *testing.T) {
	const stall = 200 * time.Millisecond
	began := time.Now().Add(-stall)
	l := benchLimits{turns: 200, clients: 2, rate: 1000}
	for client := range l.clients {
		x := newBenchClient(nil, client, 1, nil)
		n := client
		for due := range l.due(t.Context(), began, client) {
			if want := began.Add(time.Duration(n) * time.Millisecond); !due.Equal(want) {
				t.Fatalf("turn %d is due %v after the beginning, want %v", n, due.Sub(began), want.Sub(began))
			}
			x.done(due, 1, 1)
			n += l.clients
		}
		if median := x.latency.ValueAtPercentile(50); x.records != 100 || median < stall.Microseconds()/4 {
			t.Errorf("%d records, half of them within %d µs, though all waited for the end of %v", x.records, median, stall)
		}
	}
	l = benchLimits{duration: time.Second, clients: 1, rate: 100}
	turns := 0
	for range l.due(t.Context(), time.Now().Add(-time.Hour), 0) {
		turns++
	}
	if turns != 100 {
		t.Errorf("%d turns in a second that is over, want all 100", turns)
	}
}
