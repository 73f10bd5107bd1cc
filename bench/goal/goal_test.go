package goal

import (
	"math"
	"testing"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		bound  Bound
		values []float64
		want   string
	}{
		{AtLeast(0.85), []float64{0.1, 0.85, 0.9}, Met},
		{AtLeast(0.85), []float64{0.8499}, Missed},
		{AtLeast(0.85), []float64{0.8, 0.8, 100}, Missed},
		{AtLeast(1), []float64{2}, Met},
		{AtMost(0), []float64{0}, Met},
		{AtMost(2), []float64{1}, Met},
		{AtMost(2), []float64{1, 4}, Missed},
		{AtMost(2), nil, NotMeasured},
		{AtLeast(2), []float64{math.Inf(1), math.NaN()}, NotMeasured},
		{Bound{}, []float64{1}, ""},
	} {
		if got := c.bound.Judge("", "", c.values).Verdict; got != c.want {
			t.Errorf("%v against %v: %q, want %q", c.values, c.bound, got, c.want)
		}
	}
}
