package compare

import (
	"slices"
	"testing"
)

func TestJudge(t *testing.T) {
	for want, costs := range map[string][]float64{
		worse:  {50, 101, 106, 106, 106, 106, 107, 108, 109},
		noisy:  {50, 99, 106, 106, 106, 106, 107, 108, 109},
		better: {90, 90, 90, 90, 90, 90, 90, 99, 300},
		"":     {104, 104, 104, 104, 104, 104, 104, 104, 300},
	} {
		c := cost{of: [2][]float64{slices.Repeat([]float64{100}, len(costs)), costs}}
		if _, _, _, got := c.judge(); got != want {
			t.Errorf("%v against 100: %q, want %q", costs, got, want)
		}
	}
}

// TestOutside: the critical values of the two-sided sign test at 5 %.
func TestOutside(t *testing.T) {
	for n, want := range map[int]int{1: 0, 6: 0, 8: 0, 9: 1, 12: 2, 15: 3, 20: 5, 100: 39} {
		if got := outside(n); got != want {
			t.Errorf("%d values: %d, want %d", n, got, want)
		}
	}
}
