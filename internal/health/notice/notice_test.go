package notice

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"sekali/internal/clock"
)

func newBoard() (*Board, *clock.Sim, *strings.Builder) {
	clk, logged := clock.NewSim(0), new(strings.Builder)
	return NewBoard(clk, slog.New(slog.NewTextHandler(logged, nil))), clk, logged
}

func wantLogged(t *testing.T, logged *strings.Builder, text string, want int) {
	t.Helper()
	if got := strings.Count(logged.String(), text); got != want {
		t.Errorf("%q is logged %d times, want %d:\n%.2000s", text, got, want, logged)
	}
}

func TestEventsAreSummedAndStatesLoggedOnce(t *testing.T) {
	b, clk, logged := newBoard()
	for range 4 {
		b.Post(Notice{Kind: Duplicate, Count: 2})
		b.Post(Notice{Kind: NoWindow})
		b.Tick()
	}
	wantLogged(t, logged, "\n", 2)
	wantLogged(t, logged, "records=2", 1)

	clk.Advance(period)
	b.Tick()
	wantLogged(t, logged, "\n", 3)
	wantLogged(t, logged, "records=6", 1)

	clk.Advance(keptFor)
	b.Tick()
	if left := b.List(); len(left) != 0 {
		t.Errorf("after an hour: %v", left)
	}
}

func TestAFloodOfNamesIsBoundedAndHidesNoOtherKind(t *testing.T) {
	b, clk, logged := newBoard()
	for i := range 10 * entriesMax {
		name := fmt.Sprint(i, "\nlevel=ERROR ", strings.Repeat("x", 30_000))
		b.Post(Notice{Kind: Conflict, Subject: Subject{}.withNames(func(string) string { return name }), Detail: name})
	}
	b.Post(Notice{Kind: TimedOut})
	wantLogged(t, logged, "\n", linesMax+1)
	wantLogged(t, logged, "timed out", 1)

	if size := len(fmt.Sprint(b.List())); size > entriesMax*8*nameMax {
		t.Errorf("the board keeps %d bytes", size)
	}

	clk.Advance(period)
	b.Tick()
	wantLogged(t, logged, "\n", 2*linesMax+1)
	wantLogged(t, logged, "left_out_before=", 1)
}

func TestABusyProducerIsSampledRarely(t *testing.T) {
	for bytes, want := range map[int]int{100: 126, 1 << 20: 10} {
		b, _, _ := newBoard()
		got := 0
		for now := time.Duration(0); now < 10*time.Minute; now += 10 * time.Millisecond {
			if b.SampleBatch("client", "topic", bytes, now) {
				got++
			}
		}
		if got != want {
			t.Errorf("batches of %d bytes: %d samples in ten minutes, want %d", bytes, got, want)
		}
	}
}

func TestMergeAddsUpNodes(t *testing.T) {
	got := Merge([]Notice{
		{Kind: Duplicate, Count: 1, Age: 9, Detail: "old"},
		{Kind: Duplicate, Count: 2, Age: 3, Detail: "new"},
	})
	if want := (Notice{Kind: Duplicate, Count: 3, Age: 3, Detail: "new"}); len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkSampleBatch(b *testing.B) {
	board, _, _ := newBoard()
	for b.Loop() {
		board.SampleBatch("producer-1", "payments", 100, 0)
	}
}
