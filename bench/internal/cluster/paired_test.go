package cluster

import (
	"slices"
	"testing"

	"sekali/bench/goal"
)

func TestPairingsJudgeTargets(t *testing.T) {
	for _, c := range []struct {
		row          string
		ours, theirs []float64
		wait         float64
		met          bool
	}{
		{"kill", []float64{0.06, 0.08, 0.7}, []float64{0.05, 0.07, 0.7}, 0, true},
		{"kill", []float64{0.25, 0.26, 0.7}, []float64{0.05, 0.07, 0.7}, 0, false},
		{"throughput", []float64{96, 96, 96}, []float64{100, 100, 100}, 0, true},
		{"throughput", []float64{89, 90, 91}, []float64{30, 100, 101}, 0, false},
		{"throughput", []float64{80, 90, 100}, []float64{90, 100, 110}, 0, true},
		{"restart", []float64{3}, []float64{2}, 9, true},
		{"restart", []float64{3.1}, []float64{2}, 9, false},
		{"heal", []float64{16}, []float64{2048}, 0.1, true},
		{"heal", []float64{17}, []float64{2048}, 0.1, false},
		{"heal", []float64{1}, []float64{2048}, 3, false},
	} {
		p := pairings[slices.IndexFunc(pairings, func(p pairing) bool { return p.name == c.row })]
		lines := p.judge(&result{values: c.ours, second: []float64{c.wait}}, &result{values: c.theirs, second: []float64{1}})
		if slices.ContainsFunc(lines, func(r goal.Result) bool { return r.Verdict == goal.Missed }) == c.met {
			t.Errorf("%+v: %+v", c, lines)
		}
	}
}
