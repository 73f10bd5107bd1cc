package worker

import (
	"slices"
	"testing"
	"time"
)

// onBacklog returns the sizes of the next transactions, if the function takes so long for a call and for a record.
func onBacklog(l *limit, transactions int, perCall, perRecord time.Duration) (sizes []int) {
	for range transactions {
		sizes = append(sizes, l.records)
		call := perCall + time.Duration(l.records)*perRecord
		if call >= l.timeout {
			l.exceeded(l.records)
		} else {
			l.committed(l.records, call, call+time.Millisecond)
		}
	}
	return sizes
}

func TestLimitFollowsTheFunction(t *testing.T) {
	l := newLimit(0, 10*time.Second)
	for _, step := range []struct {
		name               string
		perCall, perRecord time.Duration
		want               []int
	}{
		{"quick", 0, time.Microsecond, []int{500, 1000, 2000, 4000, 8000, 16_000, 20_000, 20_000}},
		{"slower", 0, 50 * time.Microsecond, []int{20_000, 2000, 2000}},
		{"timeouts", 0, 30 * time.Millisecond, []int{2000, 500, 250, 250}},
		{"slow for each call", time.Second, 0, []int{250, 500, 500}},
	} {
		if got := onBacklog(&l, len(step.want), step.perCall, step.perRecord); !slices.Equal(got, step.want) {
			t.Fatalf("%s: the transactions have %v records, want %v", step.name, got, step.want)
		}
	}

	l.committed(1, time.Nanosecond, time.Millisecond)
	if l.records != usualRecords {
		t.Errorf("one quick record has raised the limit to %d", l.records)
	}
}

func TestMaxRecordsStaysTheLimit(t *testing.T) {
	for _, most := range []int{3, 50_000} {
		l := newLimit(most, 10*time.Second)
		if got := onBacklog(&l, 3, 0, 10*time.Microsecond); !slices.Equal(got, []int{most, most, most}) {
			t.Errorf("with MaxRecords %d the transactions have %v records", most, got)
		}
	}
}

func TestLimitStaysBelowWhatWasTooLarge(t *testing.T) {
	l := newLimit(0, 10*time.Second)
	if !l.shrink(3000) {
		t.Error("3,000 records do not count as grown")
	}
	if got, want := onBacklog(&l, 4, 0, time.Microsecond), []int{500, 1000, 1500, 1500}; !slices.Equal(got, want) {
		t.Errorf("the transactions have %v records, want %v", got, want)
	}

	if fixed := newLimit(3000, 10*time.Second); l.shrink(500) || fixed.shrink(3000) {
		t.Error("a transaction that had not grown is retried")
	}
}
