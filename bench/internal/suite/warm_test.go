package suite

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sekali/internal/localcluster"
)

func TestWarmUpEndsWhenTheRateHasStoppedRising(t *testing.T) {
	for name, c := range map[string]struct {
		turns []Warmth // of the first side; the warm-up must take exactly these
		limit time.Duration
		rise  []float64
	}{
		"rising, with quiet compilers": {
			[]Warmth{{10, 0}, {20, 0}, {40, 0}, {80, 0}, {100, 0}, {100, 0}, {100, 0}, {100, 0}}, time.Hour, []float64{1}},
		"level, with a pause of the compilers": {
			[]Warmth{{50, 1}, {50, 1}, {50, 1}, {50, 0}, {50, 1}, {50, 0}, {50, 0}}, time.Hour, []float64{1}},
		"without a rate":      {make([]Warmth, 4), time.Hour, []float64{1}},
		"rising at the limit": {[]Warmth{{10, 0}, {10, 0}, {20, 0}, {20, 0}}, 5 * warmTurn, []float64{2}},
		"too short to tell":   {[]Warmth{{10, 0}}, 2 * warmTurn, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var f Figures
				taken := map[string]int{}
				turn := func(side string, length time.Duration) (Warmth, error) {
					time.Sleep(length)
					taken[side]++
					return c.turns[min(taken[side], len(c.turns))-1], nil
				}

				b := Brokers{Cluster: &localcluster.Cluster{}}
				if err := b.WarmUp(&f, "row", []string{"first", "other"}, c.limit, turn); err != nil {
					t.Fatal(err)
				}

				if taken["first"] != len(c.turns) || taken["other"] != 1 {
					t.Errorf("turns: %v, want %d and 1", taken, len(c.turns))
				}
				seconds := []float64{float64(len(c.turns)+1) * warmTurn.Seconds()}
				if got := f.Of("row", WarmSeconds, "first"); !slices.Equal(got, seconds) {
					t.Errorf("seconds: %v, want %v", got, seconds)
				}
				if got := f.Of("row", Rise, "first"); !slices.Equal(got, c.rise) {
					t.Errorf("rise: %v, want %v", got, c.rise)
				}
			})
		})
	}
}
